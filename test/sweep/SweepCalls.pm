# The calls of the size sweep, one row each, and the model of what they do to a job.
#
# A row has its call in "sql" or "port", in which these words are replaced:
#
#	:key	the stream					:n		the size
#	:ids	the ids of the chosen jobs	:names	n names that begin with the stream's
#	:pairs	n pairs of words			:zeros	n times 0; :news has >
#	:table	a name for a table			:dump	the result of DUMP
#
# Port commands are separated by semicolons, and sent as a pipeline; "n* COMMAND" repeats one.
#
# A call on jobs has "on", which maps the states in which it acts to the states that result.  In
# every other state it must do nothing.  If it names :ids, the stream's other jobs are in the same
# state and must stay there; otherwise they are finished.  Further options:
#
#	gives	the result if it acts: "count" (the default), "ids", "ones" or any text; see Sweep.pm
#	only	try no other states			rest	the state of the other jobs
#	except	do not try this state		plain	try no other kind of group
#	in		options that differ in a kind of group
#	reads	a read, which is repeated until it is empty; "acks" if it needs no xack
#	then	more SQL, whose result counts instead
#	before	SQL for the setup			alone	it affects the streams of other cases
#
# A call on other things has "before" to create them, and "gives".  If the size is above "limit",
# it must be refused.
package SweepCalls;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';

our @EXPORT_OK = qw(@CALLS %STATES @FIRST_STATES %KINDS %EXEMPT_FUNCTIONS %EXEMPT_COMMANDS);

our %KINDS = (
	plain => '{}',
	unordered => '{"in_order": false}',
	order_key => '{"order_key": "tenant"}',
	fair_key => '{"fair_key": "tenant", "max_active_per_key": 1000000}',
	priority_key => '{"priority_key": "priority"}',
	limited => '{"rate": 1000000000, "max_active": 1000000}');

# For a job in each state: its label in census(), its entries in the stream, its dead letters, and
# how often the group "other" has it.
our %STATES = (
	waiting => [ 'ready', 1, 0, 1 ],
	active => [ 'held by old', 1, 0, 1 ],
	retrying => [ 'retrying', 1, 0, 1 ],
	due => [ 'ready', 1, 0, 1 ],
	parked => [ 'dead', 1, 0, 1 ],
	letter => [ 'dead', 1, 1, 1 ],
	orphan => [ 'dead', 0, 1, 0 ],    # a dead letter whose entry is deleted
	delayed => [ 'delayed', 0, 0, 0 ],
	finished => [ undef, 1, 0, 1 ],
	deleted => [ undef, 0, 0, 0 ],

	# These only result from calls.
	claimed => [ 'held by new', 1, 0, 1 ],
	dangling => [ 'held by old', 0, 0, 0 ],
	appended => [ 'ready', 1, 0, 0 ],
	replaced => [ 'ready', 2, 0, 1 ],
	withdrawn => [ undef, 1, 0, 0 ]);

our @FIRST_STATES = qw(waiting active retrying due parked letter orphan delayed finished deleted);

my @released = qw(retrying due parked);
my @pending = ('active', @released);
my @stored = ('waiting', @pending, 'finished');
my @ready = qw(waiting due);

sub to { my ($state, @from) = @_; return map { $_ => $state } @from }
sub same { my (@states) = @_; return map { $_ => $_ } @states }

# With order_key, a claim takes one job of a key at a time.
sub claims
{
	my (@states) = @_;

	return gives => 'ids', on => { to('claimed', @states) },
	  in => { order_key => { on => { to('finished', @states) }, reads => 1, rest => 'finished' } };
}

my %ack = (on => { to('finished', @pending) });
my %ackdel = (on => { to('deleted', @pending) }, gives => 'ones');
my %delete = (on => { to('deleted', @stored), letter => 'orphan' });
my %keep_pending = (to('deleted', qw(waiting finished)), active => 'dangling', letter => 'orphan');
my %trim = (%delete, rest => 'deleted');
my %claim = claims(@pending);
my %autoclaim = claims(qw(active due));
my %read = (on => { to('finished', @ready) }, gives => 'ids', reads => 1);
my %consume = (%read, reads => 'acks');
my %take_over = (%read, on => { to('finished', 'active', @ready) });
my %history = (on => { same('active') }, gives => 'ids');
my %range = (on => { same('waiting') }, only => 1, plain => 1, rest => 'deleted', gives => 'ids');
my %length = (%range, gives => 'count');
my %list_pending = (on => { same(@pending) }, gives => 'ids');
my %whole = (on => { same(@stored, qw(letter delayed)) }, only => 1);
my %redrive = (to('due', qw(parked letter)), orphan => 'appended');
my %discard = (to('finished', qw(parked letter)), orphan => 'deleted');
my %cancel = (%discard, to('finished', qw(waiting retrying due)));
my %run = (%redrive, to('due', qw(waiting retrying due)));

my $time_out = q{
	SELECT count(*) FROM xclaim(:key, 'g', 'old', '0', ARRAY(SELECT id FROM xpending(:key, 'g')),
		idle => '2 hours', justid => true);
	SELECT xgroup_declare(:key, 'g', '{"retry": "1 hour"}')};
my %timed_out = (only => 1, alone => 1, before => $time_out);
my $delete_acked = q{
	SELECT xgroup_destroy(:key, 'other'), xdeclare(:key, '{"delete_acked": true}')};
my %table = (before => q{CREATE FOREIGN TABLE :table(id streamid, job text, chosen boolean)
	SERVER stream});

my @on_jobs = (
	# Reading entries
	{ sql => q{SELECT job(id, fields) FROM xrange(:key)}, %range },
	{ sql => q{SELECT job(id, fields) FROM xrevrange(:key, count => :n)}, %range },
	{ sql => q{SELECT job(id, fields) FROM xread(:key, '0', :n)}, %range },
	{ sql => q{SELECT job(id, fields) FROM xread_many(ARRAY[:key], '{0}', :n)}, %range },
	{ sql => q{SELECT job(id, fields) FROM xread_bounded(ARRAY[:key], '{0}', :n,
		maxsize => 100000000)}, %range },
	{ sql => q{SELECT xcount(:key)}, %length },
	{ sql => q{SELECT count(*) * (min(id) <= max(id))::int FROM xrange(:key)}, %length },
	{ sql => q{SELECT sum(n) FROM (SELECT count(fields->>'job') n FROM xrange(:key)
		GROUP BY date_bin('50 ms', id::timestamptz, 'epoch')) buckets}, %length },
	{ sql => q{SELECT jsonb_array_length(xinfo_stream_full(:key, 0)->'entries')}, %length,
		on => { same(qw(active retrying)) } },
	{ sql => q{SELECT job FROM :table WHERE chosen}, %range, %table },
	{ port => 'XRANGE :key - +', %range },
	{ port => 'XREVRANGE :key + - COUNT :n', %range },
	{ port => 'XREAD COUNT :n STREAMS :key 0', %range },
	{ port => 'XINFO STREAM :key FULL COUNT 0', %range, on => { same(qw(active retrying)) } },

	# Deleting entries
	{ sql => q{SELECT xdel(:key, :ids)}, %delete },
	{ sql => q{SELECT result FROM xdelex(:key, :ids)}, %delete, gives => 'ones' },
	{ sql => q{SELECT xtrim(:key, 0)}, %trim },
	{ sql => q{SELECT xtrim(:key, minid => '999999-0', refs => 'ACKED')}, %trim,
		on => { finished => 'deleted', letter => 'orphan' },
		before => q{SELECT xgroup_destroy(:key, 'other')} },
	{ sql => q{DELETE FROM :table WHERE chosen}, %table, gives => '', only => 1,
		on => { to('deleted', qw(waiting active)) } },
	{ sql => q{BEGIN; DELETE FROM :table WHERE chosen AND hashtext(id::text) < 0;
		DELETE FROM :table WHERE chosen; COMMIT}, %table, gives => '', only => 1, plain => 1,
		on => { waiting => 'deleted' } },
	{ sql => q{WITH saved AS (INSERT INTO :table SELECT id FROM xrange(:key))
		SELECT xdel(:key, :ids)}, before => q{CREATE TABLE :table(id streamid)},
		then => q{SELECT count(*) FROM :table JOIN unnest(:ids) id USING (id)},
		on => { waiting => 'deleted' }, only => 1, plain => 1 },
	{ sql => q{DELETE FROM delayed WHERE stream = :key}, gives => '', only => 1, plain => 1,
		on => { delayed => 'deleted' } },
	{ sql => q{CALL erase(:key, '{chosen}', 't')}, gives => '', only => 1, alone => 1,
		on => { to('deleted', qw(waiting active letter delayed)) } },
	{ sql => q{CALL compact(:key)}, %range, gives => '', alone => 1 },
	{ port => 'XDEL :key :ids', on => \%keep_pending, only => 1 },
	{ port => 'XDELEX :key DELREF IDS :n :ids', %delete, gives => 'ones' },
	{ sql => q{SELECT sum(xtrim(:key, 0, approx => true)) FROM generate_series(1, 9)}, %trim,
		only => 1 },
	{ port => 'XTRIM :key MAXLEN 0', %trim, on => \%keep_pending, only => 1 },

	# Delivering
	{ sql => q{SELECT job(id, fields) FROM xreadgroup(:key, 'g', 'new', count => :n)}, %read },
	{ sql => q{SELECT job(id, fields) FROM xreadgroup(:key, 'g', 'new', count => :n,
		claim => '0')}, %take_over },
	{ sql => q{SELECT job(id, fields) FROM xreadgroup(:key, 'g', 'new', count => 0)}, %read,
		on => { active => 'finished' }, %timed_out },
	{ sql => q{SELECT job(id, fields) FROM xreadgroup(:key, 'g', 'new', count => :n,
		noack => true)}, %consume, on => { waiting => 'finished' }, only => 1 },
	{ sql => q{SELECT job(id, fields) FROM xreadgroup(:key, 'g', 'old', '0', :n)}, %history },
	{ sql => q{SELECT job(id, fields) FROM xreadgroup_many(ARRAY[:key], 'g', 'new', count => :n)},
		%read, only => 1 },
	{ sql => q{SELECT job(id, fields) FROM xreadgroup_bounded(ARRAY[:key], 'g', 'new', count => :n,
		maxsize => 100000000)}, %read, only => 1 },
	{ sql => q{SELECT job(id, fields) FROM xconsume(:key, 'g', 'new', :n)}, %consume },

	# Snoozed jobs come back in a round.
	{ sql => q{SELECT job(id, fields) FROM xconsume(:key, 'g', 'new', :n, block => '20 ms')},
		%consume, on => { active => 'finished' }, only => 1, before => q{
		SELECT xnack(:key, 'g', 'SILENT', array_agg(id), delay => '1 ms')
		FROM xpending(:key, 'g')} },
	{ sql => q{SELECT job(id, fields) FROM xtake(:key, 'g', 'new', :n) WHERE id IS NOT NULL},
		%read },
	{ sql => q{SELECT job(id, fields) FROM xtake(:key, 'g', 'new', :n, consume => true)
		WHERE id IS NOT NULL}, %consume, only => 1 },
	{ sql => q{SELECT jobs_in(xtake_text(:key, 'g', 'new', :n, NULL, false, true, NULL))}, %read },
	{ sql => q{BEGIN; SELECT jobs_in(xtake_text(:key, 'g', 'new', :n, NULL, true, false, NULL));
		SET LOCAL stream.allow_commit = on; COMMIT}, %consume, only => 1 },
	{ sql => q{SELECT jobs_in(xtake_text(:key, 'g', 'old', 1, NULL, false, false,
		(:ids)::streamids::text))}, on => { active => 'finished' }, gives => '', only => 1 },
	{ sql => q{BEGIN; SELECT count(*) > 0 FROM xconsume(:key, 'g', 'new', :n); ROLLBACK},
		on => { same(@ready) }, only => 1, gives => 't' },
	{ port => 'XREADGROUP GROUP g new COUNT :n STREAMS :key >', %read },
	{ port => 'XREADGROUP GROUP g new COUNT :n CLAIM 0 STREAMS :key >', %take_over },
	{ port => 'XREADGROUP GROUP g old COUNT :n STREAMS :key 0', %history },

	# Claiming
	{ sql => q{SELECT job(id, fields) FROM xclaim(:key, 'g', 'new', '0', :ids)}, %claim },
	{ sql => q{SELECT job(id, fields) FROM xautoclaim(:key, 'g', 'new', '0', count => :n)},
		%autoclaim },
	{ sql => q{SELECT xextend(:key, 'g', 'old', :ids)}, on => { same('active') } },
	{ sql => q{SELECT released FROM xreclaim(:key, 'g', '0', count => :n)},
		on => { active => 'due' } },
	{ sql => q{SELECT dead FROM xreclaim(:key, 'g', '0', count => :n)},
		on => { parked => 'letter' }, only => 1, before => q{
		SELECT xgroup_declare(:key, 'g', jsonb_build_object('dead_letter', :key || ':dead'))} },
	{ sql => q{SELECT dead FROM xreclaim(:key, 'g')}, on => { parked => 'letter' }, only => 1,
		before => q{SELECT xqueue(:key, 'g',
			jsonb_build_object('dead_letter', :key || ':dead', 'retry', NULL, 'maxage', NULL))} },
	{ sql => q{SELECT sum(released) FROM xreclaim_all()}, on => { active => 'due' }, %timed_out },
	{ sql => q{CALL upkeep()}, on => { active => 'due' }, gives => '', %timed_out },
	{ port => 'XCLAIM :key g new 0 :ids', %claim },
	{ port => 'XCLAIM :key g new 3600000 :ids', claims('due') },
	{ port => 'XAUTOCLAIM :key g new 0 0 COUNT :n', %autoclaim },

	# Acknowledging and releasing
	{ sql => q{SELECT xack(:key, 'g', :ids)}, %ack },
	{ sql => q{SELECT xack(:key, 'g', :ids)}, on => { active => 'deleted' }, only => 1,
		before => $delete_acked },
	{ sql => q{SELECT sum(xack(:key, 'g', id)) FROM unnest(:ids) id},
		on => { active => 'finished' }, only => 1 },
	{ sql => q{BEGIN; SELECT xack(:key, 'g', :ids); PREPARE TRANSACTION :key; COMMIT PREPARED :key},
		on => { active => 'finished' }, only => 1 },
	{ sql => q{SELECT xack_owned(:key, 'g', 'old', :ids)}, on => { active => 'finished' } },
	{ sql => q{SELECT result FROM xackdel(:key, 'g', :ids, 'DELREF')}, %ackdel },
	{ sql => q{SELECT xnack(:key, 'g', 'FAIL', :ids, retrycount => 1, delay => '1 day',
		reason => 'again')}, on => { to('retrying', @pending) } },
	{ sql => q{SELECT xnack(:key, 'g', 'FAIL', :ids)}, on => { active => 'retrying' }, only => 1,
		before => q{SELECT xgroup_declare(:key, 'g', '{"backoff": ["1 day"], "jitter": 0.2}')} },
	{ sql => q{SELECT xnack_owned(:key, 'g', 'old', 'FATAL', :ids)}, on => { active => 'parked' } },
	{ port => 'XACK :key g :ids', %ack },
	{ port => 'XACKDEL :key g DELREF IDS :n :ids', %ackdel },
	{ port => 'XNACK :key g FAIL IDS :n :ids RETRYCOUNT 1', on => { to('due', @pending) } },

	# Repairs
	{ sql => q{SELECT xredrive(:key, 'g', :ids)}, on => \%redrive },
	{ sql => q{SELECT xredrive(:key, 'g')},
		then => q{SELECT :n - xtrim(:key, 1, approx => true, refs => 'DELREF')},
		on => { to('due', qw(parked letter)) }, only => 1, rest => 'deleted' },
	{ sql => q{SELECT xredrive(:key, 'g', all_groups => true)},
		on => { %redrive, orphan => 'waiting' } },
	{ sql => q{SELECT xreplay(:key, 'g', '-', '+')}, rest => 'deleted',
		on => { %redrive, finished => 'due' } },
	{ sql => q{SELECT xreplay(:key, 'g', :ids)}, on => { %redrive, finished => 'due' } },
	{ sql => q{SELECT xdiscard(:key, 'g', :ids)}, on => \%discard },
	{ sql => q{SELECT xcancel(:key, 'g', :ids)}, on => \%cancel, except => 'delayed' },
	{ sql => q{SELECT xcancel(:key, 'g', :ids, all_groups => true)}, only => 1,
		on => { to('withdrawn', qw(waiting retrying)), delayed => 'deleted' } },
	{ sql => q{BEGIN; SAVEPOINT s; SELECT xcancel(:key, 'g', :ids); ROLLBACK TO s; COMMIT},
		on => { same(qw(waiting letter)) }, only => 1 },
	{ sql => q{SELECT xrun(:key, 'g', :ids)}, on => \%run, except => 'delayed',
		in => { order_key => { on => { %redrive, to('due', qw(retrying due)) } } } },
	{ sql => q{SELECT xrun(:key, 'g', :ids, all_groups => true)}, only => 1,
		on => { delayed => 'waiting' } },
	{ sql => q{SELECT count(xreplace(:key, 'g', id, fields('job', id, 'chosen', true)))
		FROM unnest(:ids) id}, only => 1,
		on => { to('replaced', qw(waiting retrying parked letter)), orphan => 'appended' } },
	{ sql => q{SELECT count(xreplace(:key, 'g', id, fields('job', id, 'chosen', true), true))
		FROM unnest(:ids) id}, only => 1, on => { same('delayed') }, plain => 1 },

	# Managing groups
	{ sql => q{SELECT xgroup_delconsumer(:key, 'g', 'old')}, on => { active => 'due' } },
	{ sql => q{SELECT xgroup_setid(:key, 'g', '$')}, gives => '', only => 1,
		on => { waiting => 'finished', same('active') } },
	{ sql => q{SELECT xgroup_setid(:key, 'g', '0')}, gives => '', only => 1, rest => 'deleted',
		on => { to('waiting', qw(parked letter)), same('orphan') } },
	{ sql => q{SELECT xgroup_destroy(:key, 'g')}, gives => 't', only => 1,
		on => { to('finished', qw(waiting active retrying)) } },
	{ port => 'XGROUP DELCONSUMER :key g old', on => { active => 'finished' } },
	{ port => 'XGROUP SETID :key g 0', gives => '+OK', only => 1, rest => 'deleted',
		on => { finished => 'waiting' } },
	{ port => 'XGROUP DESTROY :key g', gives => '1', only => 1, on => { active => 'finished' } },

	# Inspecting jobs
	{ sql => q{SELECT id FROM xpending(:key, 'g', count => :n)}, %list_pending },
	{ sql => q{SELECT pending FROM xpending_summary(:key, 'g')}, on => { same(@pending) } },
	{ sql => q{SELECT id FROM pending WHERE stream = :key}, %list_pending, only => 1, alone => 1,
		on => { same('active') }, plain => 1 },
	{ sql => q{SELECT id FROM xjobs(:key, 'g')}, gives => 'ids',
		on => { same('waiting', @pending, qw(letter orphan delayed)) } },
	{ sql => q{SELECT id FROM unnest('{waiting,active,retrying,delayed,dead}'::text[]) s,
		xjobs_range(:key, 'g', s, count => :n)}, gives => 'ids',
		on => { same('waiting', @pending, qw(letter orphan delayed)) } },
	{ sql => q{SELECT id FROM xfailures(:key, 'g')}, gives => 'ids',
		on => { same(@released, qw(letter orphan)) } },
	{ sql => q{SELECT count(*) <= 499 AND coalesce(sum(waiting + active + retrying) = :n
		OR NOT bool_and(exact), true) FROM xgroup_keys(:key, 'g', :n)}, gives => 't', only => 1,
		on => { same(qw(waiting active retrying)) } },
	{ port => 'XPENDING :key g - + :n', %list_pending, gives => 'bare ids' },

	# Copies, which replace their source
	{ sql => q{SELECT ximport(:key, xexport(:key), replace => true)}, %whole, gives => '' },
	{ sql => q{SELECT xrestore(:key, xdump(:key), replace => true)}, %whole, gives => '',
		on => { same(qw(active finished)) }, plain => 1 },

	# xdump warns of waiting jobs between finished ones.  The port's RESTORE below tries those.
	{ sql => q{SELECT xrestore(:key, xdump(:key), replace => true)}, %whole, gives => '',
		on => { same('waiting') }, rest => 'waiting', plain => 1 },
	{ sql => q{SELECT xcopy(:key, :key || ':copy') AND xdrop(:key);
		SELECT xrename(:key || ':copy', :key)}, %whole, gives => 't',
		on => { same(qw(waiting active due finished)) } },
	{ port => 'COPY :key :key:copy; RENAME :key:copy :key', %whole, gives => '1 +OK',
		on => { same(qw(waiting active)) }, plain => 1 },
	{ port => 'RESTORE :key 0 :dump REPLACE', %whole, gives => '+OK',
		on => { same(qw(waiting active)) }, plain => 1 },
	{ port => 'RESTORE-ASKING :key 0 :dump REPLACE', %whole, gives => '+OK',
		on => { same('active') }, plain => 1 });

my $one_entry = q{SELECT xadd(:key, '{"a": "b"}', '1-0'), xgroup_declare(:key, 'g')};
my %streams = (before => q{CALL build_streams(:names)});
my %consumers = (before => qq{$one_entry;
	SELECT count(xgroup_createconsumer(:key, 'g', c)) FROM unnest(:names) c});
my %groups = (before => qq{$one_entry;
	SELECT count(xgroup_declare(:key, g)) FROM unnest(:names) g; SELECT xgroup_destroy(:key, 'g')});
my %added = (before => $one_entry, then => q{SELECT count(fields) FROM xrange(:key, '(1-0')});
my %wide = (before => $one_entry, then => q{
	SELECT count(*) FROM xrange(:key, '(1-0'), jsonb_object_keys(fields::jsonb)});
my %scheduled = (before => $one_entry, then => q{SELECT count(*) FROM xjobs(:key, 'g', 'delayed')});
my %dropped = (%streams, then => q{SELECT :n - count(*) FROM streams_of(:key)});
my $zeros = q{array_fill('0'::streampos, ARRAY[:n])};
my $ids = q{ARRAY(SELECT i || '-1' FROM generate_series(1, :n) i)};

my @on_others = (
	# Many new entries
	{ sql => q{SELECT count(DISTINCT id) FROM xadd_many(:key, entries(:n)) id}, %added },
	{ sql => q{SELECT count(*) FROM xadd_many(:key, entries(:n), producer => 'p', iids => :names)},
		%added },
	{ sql => q{SELECT count(DISTINCT id) FROM xadd_json_many(:key,
		(SELECT json_agg(json_build_object('n', n))::text FROM unnest(:names) n)) id}, %added },
	{ sql => q{SELECT count(DISTINCT id) FROM string_to_table(xadd_text(:key,
		to_json(:names)::text, NULL, NULL, 'many'), ' ') id}, %added },
	{ sql => q{SELECT count(xadd(:key, e)) FROM unnest(entries(:n)) e}, %added },
	{ sql => q{SELECT count(xadd_json(:key, to_jsonb(n))) FROM unnest(:names) n}, %added },
	{ sql => q{SELECT count(xadd_once(:key, '{"a": "b"}', k)) FROM unnest(:names) k}, %added },
	{ sql => q{WITH i AS (INSERT INTO append(key, fields) SELECT :key, unnest(entries(:n))
		RETURNING id) SELECT count(*) FROM i}, %added },
	{ sql => q{BEGIN; SELECT count(*) FROM xadd_many(:key, entries(:n)) \gset
		SELECT count(*) - 1 FROM xconsume(:key, 'g', 'new', 0); COMMIT}, %added },
	{ sql => q{SELECT count(*) FROM xschedule_many(:key, entries(:n), now() + '1 day', :names)},
		%scheduled },
	{ sql => q{SELECT count(DISTINCT id) FROM string_to_table(xadd_text(:key,
		to_json(:names)::text, 'in 1 day', NULL, 'many'), ' ') id}, %scheduled },
	{ sql => q{SELECT count(xadd_json(:key, to_jsonb(n), '1 day')) FROM unnest(:names) n},
		%scheduled },
	{ sql => q{SELECT count(xcoalesce(:key, '{"a": "b"}', k, now() + '1 day'))
		FROM unnest(:names) k}, %scheduled },
	{ sql => q{SELECT count(*) - :n FROM xadd_many(:key, entries(2 * :n), maxlen => :n,
		refs => 'DELREF')}, %added },
	{ sql => q{INSERT INTO :table(job) SELECT unnest(:names)}, %added, gives => '',
		before => "$one_entry; $table{before}" },
	{ sql => q{INSERT INTO :table SELECT unnest(:names)}, %added, gives => '', before => qq{
		$one_entry; CREATE TABLE :table(name text);
		CREATE TRIGGER t AFTER INSERT ON :table FOR EACH ROW EXECUTE FUNCTION xcapture(:key)} },
	{ port => 'n* XADD :key * a b', %added, gives => 'id count' },
	{ port => 'MULTI; n* XADD :key * a b; EXEC', %added, gives => 'id count' },

	# Many fields, and other lists as values
	{ sql => q{SELECT count(xadd(:key, '2-0', 'f1', 'v', VARIADIC (:pairs)[3:]))}, %wide,
		gives => '1' },
	{ sql => q{SELECT count(xadd(:key, fields(VARIADIC :pairs)))}, %wide, gives => '1' },
	{ sql => q{SELECT count(xadd(:key, fields(VARIADIC ARRAY(SELECT generate_series(1, 2 * :n)))))},
		%wide, gives => '1' },
	{ sql => q{SELECT count(xadd(:key, fields_from(:names, (:names)::bytea[])))}, %wide,
		gives => '1' },
	{ sql => q{SELECT cardinality((:pairs)::streamfields::text[]) / 2} },
	{ sql => q{SELECT num_nulls(nestedfields_path(f, p), nestedfields_path_text(f, p),
		nestedfields_tie_path(NULL, p), nestedfields_tie_path_text(NULL, p))
		FROM CAST('{"a": "b"}' AS streamfields) f, array_prepend('a', :names) p}, gives => '4' },
	{ sql => qq{SELECT count(*) FROM xdelex(:key, $ids)}, before => $one_entry },
	{ sql => qq{SELECT count(*) FROM xdelex(:key, ${ids}::varchar[])}, before => $one_entry },
	{ sql => qq{SELECT cardinality(streamids_out(${ids}::streamids)::text::text[])} },
	{ sql => qq{SELECT length(streamids_send(${ids}::streamids)) >= 16 * :n}, gives => 't' },
	{ sql => q{SELECT xgroup_declare(:key, 'g',
		jsonb_build_object('backoff', array_fill(interval '1s', ARRAY[:n])))},
		before => $one_entry, gives => 'f', limit => 16 },
	{ port => 'XADD :key 2-0 :pairs', %wide, gives => '$3 2-0' },

	# Many streams
	{ sql => qq{SELECT count(DISTINCT key) FROM xread_many(:names, $zeros)}, %streams },
	{ sql => q{SELECT count(DISTINCT key) FROM xreadgroup_many(:names, 'g', 'new')}, %streams },
	{ sql => q{CALL xwaitgroup_many(:names, array_fill('g'::text, ARRAY[:n]), '1 minute') \gset
		SELECT cardinality(:'ready'::int[])}, %streams, limit => 10000 },
	{ sql => q{SELECT sum(waiting) FROM queues WHERE starts_with(stream::text, :key || ':')},
		%streams, alone => 1 },
	{ port => 'XREAD STREAMS :names :zeros', %streams, gives => 'id count' },
	{ port => 'XREADGROUP GROUP g new STREAMS :names :news', %streams, gives => 'id count' },
	{ port => 'EXISTS :names; TOUCH :names', %streams, gives => ':n :n' },
	{ port => 'KEYS :key:*', %streams, gives => 'names' },
	{ port => 'SCAN 0 MATCH :key:* COUNT 1000000', %streams, gives => 'names' },
	{ port => 'DEL :names', %dropped },
	{ port => 'UNLINK :names', %dropped },
	{ port => 'FLUSHDB', %dropped, gives => '+OK', alone => 1 },

	# Many consumers and groups
	{ sql => q{SELECT count(*) FROM xinfo_consumers(:key, 'g')}, %consumers },
	{ sql => q{SELECT count(*) FROM xinfo_groups(:key)}, %groups },
	{ sql => q{SELECT count(*) FROM xjob(:key, '1-0') WHERE state = 'waiting'}, %groups },
	{ port => 'XINFO CONSUMERS :key g', %consumers, gives => 'names' },
	{ port => 'XINFO GROUPS :key', %groups, gives => 'names' },

	# Side keys
	{ port => 'HSET :key :pairs; HGETALL :key', gives => 'names' },
	{ port => 'ZADD :key :pairs; ZRANGEBYSCORE :key -inf +inf', gives => 'names' },
	{ port => 'ZADD :key :pairs; ZPOPMIN :key :n', gives => 'names' },
	{ port => 'ZADD :key :pairs; ZCOUNT :key -inf +inf; ZREM :key :names; ZCARD :key',
		gives => ':n :n :n 0' });

our @CALLS = (@on_jobs, @on_others);

# What takes a list or a count, and why it needs no row.
our %EXEMPT_FUNCTIONS = ('table_validator(text[],oid)' => 'the options of a foreign table');

our %EXEMPT_COMMANDS = (
	(map { $_ => 'its further arguments are options' } qw(
		PING XCFGSET XSETID XGROUP|CREATE EXPIRE PEXPIRE EXPIREAT PEXPIREAT MEMORY|USAGE SET EVALSHA
		AUTH HELLO QUIT CLIENT|UNBLOCK)),
	(map { $_ => 'it answers from a fixed list' } qw(INFO COMMAND|DOCS COMMAND|INFO CONFIG|GET)));

1;
