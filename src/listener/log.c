/*
 * log.c
 *	  Messages for the server's log.  resp/supervisor.c describes the format of a line.
 */
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "listener/log.h"

static void
__attribute__((format(printf, 3, 0)))
write_line(char level, const char *hint, const char *format, va_list arguments)
{
	char		message[1024];

	/* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
	(void) vsnprintf(message, sizeof(message), format, arguments);
	for (char *p = message; *p != '\0'; p++)
		if ((unsigned char) *p < ' ' || *p == 0x7f)
			*p = '?';
	(void) dprintf(STDERR_FILENO, "%c%s%s%s\n", level, message,
				   hint != NULL ? "\t" : "", hint != NULL ? hint : "");
}

void
log_message(const char *hint, const char *format,...)
{
	va_list		arguments;

	va_start(arguments, format);
	write_line('I', hint, format, arguments);
	va_end(arguments);
}

void
log_fatal(const char *format,...)
{
	va_list		arguments;

	va_start(arguments, format);
	write_line('F', NULL, format, arguments);
	va_end(arguments);
	_exit(1);
}
