# A stream that a dead letter creates while xqueue waits for it gets no default maxage.  A letter
# that ends that default waits for no other writer.

setup
{
	SELECT stream.xqueue('jobs', 'g');
	SELECT stream.xdrop('jobs-dead');
	SELECT stream.xadd_json('jobs', '1');
	SELECT stream.xnack('jobs', 'g', 'FATAL', id) FROM stream.xreadgroup('jobs', 'g', 'w');
}

teardown { SELECT stream.xdrop('jobs'), stream.xdrop('jobs-dead'); }

session worker
step begin_bury { BEGIN; SELECT FROM stream.xreclaim('jobs', 'g'); }
step commit_bury { COMMIT; }

session service
step declare { SELECT stream.xqueue('jobs-dead', 'alerts'); }
step begin_write { BEGIN; SELECT FROM stream.xadd_json('jobs-dead', '2'); }
step commit_write { COMMIT; }
step show { SELECT length, maxage, refs FROM stream.streams WHERE stream = 'jobs-dead'; }

permutation begin_bury declare commit_bury show
permutation declare show begin_write begin_bury commit_bury commit_write show
