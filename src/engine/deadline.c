/*
 * deadline.c
 *	  Changes of the time at which a stream expires.
 */
#include "deadline.h"

#include "bytes.h"

bool
deadline_allows(uint64_t current, uint64_t at, int conditions)
{
	if (current == 0)
		return (conditions & (EXPIRE_XX | EXPIRE_GT)) == 0;
	return (conditions & EXPIRE_NX) == 0 && ((conditions & EXPIRE_GT) == 0 || at > current) &&
		((conditions & EXPIRE_LT) == 0 || at < current);
}

DeadlineChange
deadline_change(uint64_t at, int conditions)
{
	return (DeadlineChange) {
		.given = true,
		.if_none = deadline_allows(0, at, conditions) ? at : 0,
		.min = conditions & (EXPIRE_NX | EXPIRE_LT) ? 1 : at,
		.max = conditions & (EXPIRE_NX | EXPIRE_GT) ? DEADLINE_MAX : at
	};
}

uint64_t
deadline_apply(const DeadlineChange *change, uint64_t current)
{
	if (!change->given)
		return current;
	if (current == 0)
		return change->if_none;
	if (current < change->min)
		return change->min;
	return current > change->max ? change->max : current;
}

DeadlineChange
deadline_combine(const DeadlineChange *first, const DeadlineChange *second)
{
	if (!first->given)
		return *second;
	return (DeadlineChange) {
		.given = true,
		.if_none = deadline_apply(second, first->if_none),
		.min = deadline_apply(second, first->min),
		.max = deadline_apply(second, first->max)
	};
}

uint8_t *
deadline_write(const DeadlineChange *change, uint8_t *out)
{
	return put_u64(put_u64(put_u64(out, change->if_none), change->min), change->max);
}

bool
deadline_read(DeadlineChange *change, const uint8_t *p)
{
	*change = (DeadlineChange) {true, get_u64(p), get_u64(p + 8), get_u64(p + 16)};
	return change->if_none <= DEADLINE_MAX && change->min <= change->max &&
		change->max <= DEADLINE_MAX && (change->min > 0 || change->max == 0);
}
