/*
 * test_deadline.c
 *	  Combined changes of a deadline against running the commands one by one.
 */
#include "deadline.h"
#include "unit.h"

#define TIMES	6

static uint64_t
run_command(uint64_t current, uint64_t at, int conditions)
{
	uint64_t	latest = current == 0 ? UINT64_MAX : current;

	if (((conditions & EXPIRE_NX) && current != 0) || ((conditions & EXPIRE_XX) && current == 0) ||
		((conditions & EXPIRE_GT) && at <= latest) || ((conditions & EXPIRE_LT) && at >= latest))
		return current;
	return at;
}

static void
test_sequence(void)
{
	static const int choices[] = {
		0, EXPIRE_NX, EXPIRE_XX, EXPIRE_GT, EXPIRE_LT, EXPIRE_XX | EXPIRE_GT, EXPIRE_XX | EXPIRE_LT
	};
	uint64_t	want[TIMES] = {0, 1, 2, 3, 4, 5};
	DeadlineChange all = {0};

	for (int step = 0; step < 5; step++)
	{
		uint64_t	at = unit_below(TIMES);
		int			conditions = at == 0 ? EXPIRE_XX : choices[unit_below(7)];
		DeadlineChange next = deadline_change(at, conditions);
		uint8_t		bytes[DEADLINE_CHANGE_BYTES];

		next = deadline_combine(&all, &next);
		(void) deadline_write(&next, bytes);
		CHECK(deadline_read(&all, bytes));
		for (uint64_t start = 0; start < TIMES; start++)
		{
			want[start] = run_command(want[start], at, conditions);
			CHECK_EQ(deadline_apply(&all, start), want[start]);
		}
	}
}

int
main(void)
{
	unit_begin("deadline");
	for (int i = 0; i < unit_scale(5000); i++)
		test_sequence();
	return unit_end();
}
