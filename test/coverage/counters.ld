/* Puts gcov's counters on pages of their own, so that counters.c can map a file over them. */
SECTIONS
{
	.coverage (NOLOAD) : ALIGN(CONSTANT(MAXPAGESIZE))
	{
		HIDDEN(coverage_start = .);
		*(.bss.__gcov0.*)
		. = ALIGN(CONSTANT(MAXPAGESIZE));
		HIDDEN(coverage_end = .);
	}
}
INSERT BEFORE .bss;
