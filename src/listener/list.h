/*
 * list.h
 *	  Intrusive doubly linked lists, named like BSD's tail queues, which musl lacks.  All zero is
 *	  an empty list.  The macros evaluate their arguments more than once.
 */
#ifndef STREAM_LISTENER_LIST_H
#define STREAM_LISTENER_LIST_H

#define TAILQ_HEAD(name, type)	struct name { struct type *first; struct type *last; }
#define TAILQ_ENTRY(type)		struct { struct type *next; struct type *prev; }
#define TAILQ_EMPTY(list)		((list)->first == NULL)
#define TAILQ_FIRST(list)		((list)->first)
#define TAILQ_LAST(list)		((list)->last)
#define TAILQ_NEXT(item, link)	((item)->link.next)
#define TAILQ_PREV(item, link)	((item)->link.prev)

/* The pointers that lead to an item from the front and from the back. */
#define TAILQ_FRONT(list, item, link) \
	(*((item)->link.prev != NULL ? &(item)->link.prev->link.next : &(list)->first))
#define TAILQ_BACK(list, item, link) \
	(*((item)->link.next != NULL ? &(item)->link.next->link.prev : &(list)->last))

/* After NULL is at the front. */
#define TAILQ_INSERT_AFTER(list, after, item, link) \
	((item)->link.prev = (after), (item)->link.next = TAILQ_FRONT(list, item, link), \
	 TAILQ_FRONT(list, item, link) = (item), TAILQ_BACK(list, item, link) = (item))
#define TAILQ_INSERT_HEAD(list, item, link)	TAILQ_INSERT_AFTER(list, NULL, item, link)
#define TAILQ_INSERT_TAIL(list, item, link)	TAILQ_INSERT_AFTER(list, (list)->last, item, link)
#define TAILQ_REMOVE(list, item, link) \
	(TAILQ_FRONT(list, item, link) = (item)->link.next, \
	 TAILQ_BACK(list, item, link) = (item)->link.prev)

#endif							/* STREAM_LISTENER_LIST_H */
