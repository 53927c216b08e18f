# The race: xreclaim has read the group's policy, and waits for a rename of its dead-letter queue.
# The dead jobs must follow the rename.  In a new stream with the old name, nothing would find them.

setup
{
	SELECT FROM stream.xqueue('mails', 'g', jsonb_build_object('max_deliveries', 1)),
		stream.xadd('mails', stream.fields('to', 7), '1-0');
	SELECT stream.xnack('mails', 'g', 'FAIL', id) FROM stream.xreadgroup('mails', 'g', 'c');
}
teardown
{
	SELECT count(stream.xdrop(s))
	FROM unnest(ARRAY['mails', 'mails-dead', 'mails-failed']) s;
}

session admin
step rename { BEGIN; SELECT FROM stream.xrename('mails-dead', 'mails-failed'); }
step commit { COMMIT; }
step rollback { ROLLBACK; }

session upkeep
step reclaim { SELECT * FROM stream.xreclaim('mails', 'g'); }
step look
{
	SELECT stream, length FROM stream.streams WHERE stream::text ~ '^mails-';
	SELECT stream.xredrive('mails', 'g');
}

permutation rename reclaim commit look
permutation rename reclaim rollback look
