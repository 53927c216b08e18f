# Links the library once more, with a probe that logs long holds of its locks.  It needs GNU ld.
# This is not in the Makefile, so that it also fits the last release:
#
#	make -f Makefile -f test/bench/probe.mk build/stream_probed.so

PROBE := $(dir $(lastword $(MAKEFILE_LIST)))lock_probe.c
PROBED = LWLockAcquire LWLockConditionalAcquire LWLockRelease

build/stream_probed.so: $(shlib) $(PROBE)
	mkdir -p build
	$(LINK.shared) -o $@ $(CPPFLAGS) $(OBJS) $(PROBE) $(LDFLAGS) $(LDFLAGS_SL) $(SHLIB_LINK) \
		$(PROBED:%=-Wl,--wrap=%)
