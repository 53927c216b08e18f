# The instrumented build.  STREAM_COVERAGE is the folder for the counters; see counters.c.

# gcov derives most counts from others, so a lost increment could show a line as run.
$(OBJS) $(LISTENER_OBJS): private override CFLAGS += --coverage -fprofile-update=atomic \
	-fprofile-filter-files='^src/' -fdata-sections -fno-inline

$(shlib) $(LISTENER): private override LDFLAGS += -DCOUNTER_FILE='"$(STREAM_COVERAGE)/$@.counters"' \
	-fPIC test/coverage/counters.c -lgcov -Wl,--wrap=__gcov_init,-T,test/coverage/counters.ld
