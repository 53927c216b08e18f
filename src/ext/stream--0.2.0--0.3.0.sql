-- From 0.2.0 to 0.3.0: what only an update needs.  The comments and the parts in
-- src/ext/0.3.0 follow, as they do in the install script.

