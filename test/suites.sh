# The stages of the two suites, which test/run.sh runs.  Sourced by bash.
# shellcheck disable=SC2034

SHORT="checks regress isolation pgtap tap-short unit"
# The long suite has three parts.  The more of a stage can be done ahead, the later it comes, so
# that idle cores have work until the end; see work_ahead.
LONG="tap-long platforms demo python orm examples ledger"
SERVER_STAGES="pg18 sanitize assert"	# unless CI_STAGES names others
LONG_END="fuzz releases lint"
