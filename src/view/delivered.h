/*
 * delivered.h
 *	  The last delivered id that users see.
 */
#ifndef STREAM_DELIVERED_H
#define STREAM_DELIVERED_H

#include "view/overlay.h"

/*
 * The group's last_delivered, or a lower id if an entry up to it is waiting or may still commit.
 * *from starts at 0-0, and keeps the progress over looks that miss a row (shelf/away.h).  The
 * result of such a look may be too low.  Lock held, overlay up to date.
 */
extern StreamId delivered_upto(const GroupTarget *gt, const GroupPend *gp, StreamId *from);

#endif							/* STREAM_DELIVERED_H */
