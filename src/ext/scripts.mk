# The extension's SQL scripts.
#
# src/ext/NN_*.sql create the objects of 0.2.0.  The folder of a later version has what that
# version adds or replaces.  Its parts end both the install script and the update script, so
# that a new and an updated database get the same definitions.

BASE_PARTS = $(sort $(wildcard src/ext/[0-9][0-9]_*.sql))
VERSION_PARTS = $(sort $(wildcard src/ext/$(EXTVERSION)/*.sql))
EXT_SCRIPT = stream--$(EXTVERSION).sql
UPGRADES = $(wildcard src/ext/stream--*--*.sql)
LAST_STEPS = $(notdir $(filter %--$(EXTVERSION).sql,$(UPGRADES)))

DATA = $(filter-out %--$(EXTVERSION).sql,$(UPGRADES))
DATA_built = $(EXT_SCRIPT) $(LAST_STEPS)

$(EXT_SCRIPT): $(BASE_PARTS) $(VERSION_PARTS)
	cat $^ > $@

$(LAST_STEPS): %: src/ext/% src/ext/90_comments.sql $(VERSION_PARTS)
	cat $^ > $@
