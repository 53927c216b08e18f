# The extension's SQL scripts.
#
# src/ext/NN_*.sql create the objects of 0.2.0.  The folder of a later version has what that
# version adds or replaces.  Its parts end both the install script and the update script, so
# that a new and an updated database get the same definitions.

BASE_PARTS = $(sort $(wildcard src/ext/[0-9][0-9]_*.sql))
VERSIONS := $(shell ls src/ext | grep '^[0-9.]*$$' | sort -t. -k1,1n -k2,2n -k3,3n)
version_parts = $(sort $(wildcard src/ext/$(1)/*.sql))

EXT_SCRIPT = stream--$(EXTVERSION).sql
UPDATE_SCRIPTS = $(notdir $(wildcard src/ext/stream--*--*.sql))
DATA_built = $(EXT_SCRIPT) $(UPDATE_SCRIPTS)

$(DATA_built):
	cat $^ > $@

$(EXT_SCRIPT): $(BASE_PARTS) $(foreach version,$(VERSIONS),$(call version_parts,$(version)))
$(UPDATE_SCRIPTS): %: src/ext/%

# A database that comes from 0.1.0 lacks the comments of 0.2.0.
stream--0.2.0--0.3.0.sql: src/ext/90_comments.sql

$(foreach version,$(VERSIONS), \
	$(eval $(filter %--$(version).sql,$(UPDATE_SCRIPTS)): $(call version_parts,$(version))))
