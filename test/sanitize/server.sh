#!/bin/bash
# Prints the pg_config of a private copy of the server that can load a library built with
# SANITIZE=1.  The server itself is not rebuilt: a wrapper starts it with ASan's runtime preloaded.
# Reports go to its log.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

pg_config=$("$ROOT/test/own-server.sh" sanitize-server)
postgres=${pg_config%/*}/postgres

# A refreshed copy has the server in place of the wrapper again.
if [ "$(head -c 2 "$postgres")" != '#!' ]; then mv "$postgres" "$postgres.real"; fi

# ASan must start before all other libraries.  libp11-kit's constructor calls malloc while it holds
# the locale's lock, and if ASan starts only then, setlocale hangs later.
gcc -shared -fPIC -Wl,-z,initfirst -o "$postgres.first.so" -x c - <<'C'
void __asan_init(void);
__attribute__((constructor)) static void first(void) { __asan_init(); }
C

# The server frees little at exit.  Recording where each block was allocated and freed is costly,
# so to see that in a report, set ASAN_OPTIONS=malloc_context_size=20.
options=detect_leaks=0:detect_stack_use_after_return=0:abort_on_error=1:disable_coredump=1
options+=:quarantine_size_mb=16:malloc_context_size=0
cat >"$postgres" <<WRAPPER
#!/bin/bash
export LD_PRELOAD='$(gcc -print-file-name=libasan.so):$postgres.first.so'
export ASAN_OPTIONS=$options:\$ASAN_OPTIONS UBSAN_OPTIONS=print_stacktrace=1
# pg_ctl restart runs what the server takes for its own path.
exec -a '$postgres' '$postgres.real' "\$@"
WRAPPER
chmod 755 "$postgres"
echo "$pg_config"
