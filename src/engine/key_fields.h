/*
 * key_fields.h
 *	  The fields by which a group orders its jobs, and what their values are to the scheduler.
 */
#ifndef STREAM_KEY_FIELDS_H
#define STREAM_KEY_FIELDS_H

#include "group.h"

typedef struct KeyFields
{
	OrderKey	first;			/* as policy_key returns it */
	OrderKey	second;			/* fair_key, if order_key names another field; else length 0 */
	bool		collide;		/* for tests: the values of order_key have only two hashes */
} KeyFields;

/*
 * The hashes of a job's values, with 0 for a field that the group does not have.  If order_key and
 * fair_key name one field, both are the tenant's.  All 0: the job's entry is gone.
 *
 *	order key	| 1 |              SipHash: 63                |
 *	tenant		| 0 | a hash without a secret: 13 | SipHash: 50 |
 *	priority	| 0 |   2 * (priority + 2048) + NO_PRIORITY     |
 *
 * Tenants take their turns in the order of these numbers, which is thus nearly the same in every
 * run.  The scheduler serves a priority like a tenant.
 */
typedef struct JobKeys
{
	uint64_t	order;
	uint64_t	tenant;
} JobKeys;

#define ORDER_BIT		(UINT64_C(1) << 63)
#define TURN_SHIFT		50
#define TURN_VALUES		4096

#define PRIORITY_MAX	2047
#define PRIORITY_RANK(priority) (2 * (uint64_t) ((priority) + PRIORITY_MAX + 1))

/* These stand for all jobs that lack the field.  Such a job shares the line of priority 0. */
#define NO_ORDER_VALUE	ORDER_BIT
#define NO_TENANT		((uint64_t) TURN_VALUES << TURN_SHIFT)
#define NO_PRIORITY		(PRIORITY_RANK(0) + 1)

static inline bool
lacks_field(JobKeys keys)
{
	return keys.order == NO_ORDER_VALUE || keys.tenant == NO_TENANT || keys.tenant == NO_PRIORITY;
}

/* In whose turn the job runs, in a group that has tenants or priorities. */
static inline uint64_t
tenant_of(JobKeys keys)
{
	if (keys.tenant == NO_PRIORITY)
		return PRIORITY_RANK(0);
	return keys.tenant != 0 ? keys.tenant : NO_TENANT;
}

/* In whose line it waits. */
static inline uint64_t
line_of(JobKeys keys)
{
	return keys.order != 0 ? keys.order : tenant_of(keys);
}

/* The field whose values are tenants or priorities, or else order_key. */
static inline const OrderKey *
tenant_field(const KeyFields *f)
{
	return f->second.len > 0 ? &f->second : &f->first;
}

/* Has each value of fair_key a record besides those of order_key, and holds of its own? */
static inline bool
counts_tenants(const KeyFields *f)
{
	return f->second.len > 0 || f->first.uses == KEY_FAIR;
}

static inline bool
key_fields_equal(const KeyFields *a, const KeyFields *b)
{
	return order_key_equal(&a->first, &b->first) && a->collide == b->collide &&
		(a->second.len == 0 ? b->second.len == 0 : order_key_equal(&a->second, &b->second));
}

#endif							/* STREAM_KEY_FIELDS_H */
