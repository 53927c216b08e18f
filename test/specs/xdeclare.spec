# Instances of a service declare the same queue at once, also while a job is running.

teardown { SELECT stream.xdrop('declared'); }

session a
setup { BEGIN; }
step a_declare { SELECT stream.xdeclare('declared', jsonb_build_object('maxlen', 10)), stream.xgroup_declare('declared', 'g', jsonb_build_object('retry', '1min')); }
step a_group { SELECT stream.xgroup_declare('declared', 'g', jsonb_build_object('retry', '1min')); }
step a_job { SELECT id FROM stream.xconsume('declared', 'g', 'a'); }
step a_commit { COMMIT; }
step a_rollback { ROLLBACK; }

session b
step b_stream { SELECT stream.xadd('declared', stream.fields('n', 1), '1-0'); }
step b_declare { SELECT stream.xdeclare('declared', jsonb_build_object('maxlen', 10)), stream.xgroup_declare('declared', 'g', jsonb_build_object('retry', '1min')); }
step b_group { SELECT stream.xgroup_declare('declared', 'g', jsonb_build_object('retry', '1min')); }
step b_options { SELECT grp, options FROM stream.options WHERE stream = 'declared'; }

permutation a_declare b_declare a_commit b_options
permutation a_declare b_declare a_rollback b_options
permutation a_group b_group a_commit b_options
permutation b_stream a_group b_group a_commit b_options
permutation b_stream b_declare a_job b_declare a_commit
