/*
 * settings.h
 *	  The server's settings, as the supervisor sends them at start-up and after each reload.
 */
#ifndef STREAM_LISTENER_SETTINGS_H
#define STREAM_LISTENER_SETTINGS_H

#include <stdint.h>

/* Wait for the first settings.  Later ones arrive in the event loop, which calls on_reload. */
extern void settings_init(void (*on_reload) (void), void (*on_ring) (uint16_t doorbell));

/* Values are valid until the next reload.  A missing setting is "". */
extern const char *setting(const char *name);
extern int	setting_int(const char *name);
extern bool setting_is_on(const char *name);

/* Item n of a list, from 0; NULL past its end. */
extern const char *setting_item(const char *name, int n);

/* The length of the list "database", which never changes. */
extern int	database_count;

#endif							/* STREAM_LISTENER_SETTINGS_H */
