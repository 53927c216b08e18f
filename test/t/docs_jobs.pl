# The effects that the pages on groups and jobs describe but do not show.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('jobs');

sub sql { my ($text) = @_; return $node->safe_psql('postgres', $text) }

sub await_blocked
{
	my ($sessions) = @_;

	return wait_for {
		sql(q{
			SELECT count(*) FROM pg_stat_activity
			WHERE backend_type = 'client backend' AND wait_event_type IN ('Lock', 'Extension')
		}) == $sessions
	} 'blocked sessions';
}

# --- the outbox ---

my ($outbox) = recipe('Transactional outbox', 'sql');
my $orders = q{SELECT count(*), stream.xlen('orders') FROM orders};

sql("BEGIN; $outbox COMMIT; BEGIN; $outbox ROLLBACK");
is(sql($orders), '1|1', 'an order and its entry commit or roll back together');
is(sql(q{SELECT stream.unpack_json(fields) = to_jsonb(o) FROM orders o, stream.xrange('orders')}),
	't', 'the entry has the row with its types');
sql(q{SELECT stream.xdrop('orders')});

# --- consumer groups ---

check_page($node, 'docs/consumer-groups.md', 'postgres');
is(sql(q{SELECT lag, pending, redelivered, acked FROM stream.groups WHERE grp = 'billing'}),
	'0|0|2|3', 'the claim takes both entries, and all are acknowledged');
is(sql('SELECT amount FROM billed'), 5, 'xconsume gets only the new order');
is(sql('SELECT hits FROM counter'), 1, 'a loop may lock with SKIP LOCKED');
is(sql(q{SELECT fields->>'customer' FROM stream.xjobs_range('bookings', 'audit', 'active')}),
	"Ada\nBob\nCleo", 'a new subscriber gets the orders since its start');

# --- rebuilding a projection ---

my ($consume) = (recipe('No acknowledgement', 'sql'))[0] =~ /^(INSERT.*)/ms;
my ($rebuild) = map { s/scans/bookings/gr =~ s/tracking|tracked/turnover/gr }
  recipe('Rebuilding a projection', 'sql');

sql($rebuild . q{
	SELECT stream.xadd('bookings', stream.fields('customer', n % 7, 'amount', n))
	FROM generate_series(1, 3000) n});
my $totals = sql(q{
	SELECT fields->>'customer', sum((fields->>'amount')::numeric) FROM stream.xrange('bookings')
	GROUP BY 1 ORDER BY 1});

# The table is wrong, one batch is open, an entry awaits a retry, and a second consumer arrives.
sql("$consume $consume UPDATE turnover SET total = -1");
my $open = $node->background_psql('postgres');
$open->query_safe(qq{
	BEGIN;
	$consume
	INSERT INTO turnover VALUES ('wrong', 1);
	SELECT stream.xnack('bookings', 'turnover', 'FAIL', max(id), force => true)
	FROM stream.xrange('bookings', count => 2500)});
my $rebuilding = background($node, $rebuild);
await_blocked(1);
my $arriving = background($node, $consume);
await_blocked(2);
$open->query_safe('COMMIT');
$open->quit;
is(join('', map { ($_->())[1] } $rebuilding, $arriving), '', 'a rebuild runs beside consumers');
wait_for { sql("$consume SELECT lag + pending FROM stream.groups WHERE grp = 'turnover'") == 0 }
'the replay';
is(sql('TABLE turnover ORDER BY 1'), $totals, 'the rebuilt projection counts each entry once');

sql(q{SELECT stream.xdeclare('bookings', '{"maxlen": 1000, "refs": "DELREF"}')});
sql(q{SELECT stream.xadd('bookings', stream.fields('customer', 0, 'amount', 0))});
like(($node->psql('postgres', $rebuild, on_error_stop => 0))[2],
	qr/ERROR:  entries have been removed/, 'a rebuild is refused after retention');
is(sql('TABLE turnover ORDER BY 1'), $totals, 'the projection stays');
is(sql(q{SELECT lag FROM stream.groups WHERE grp = 'turnover'}), 1, 'so does the cursor');

# --- order and limits ---

check_page($node, 'docs/ordering.md', 'postgres');
is(sql(q{SELECT consumer, deliveries FROM stream.xpending('mails', 'senders')}),
	'|0', 'a pause after HTTP 429 releases the job with all its attempts');

# --- retries ---

my ($take, $extend) = recipe('Visibility timeout', 'sql');

check_page($node, 'docs/retries.md', 'postgres');
sql(qq{
	$take
	SELECT stream.xclaim('refunds', 'billing', 'worker-1', '0', id,
		idle => '1 hour', justid => true)
	FROM stream.xpending('refunds', 'billing');
	$extend});
is( sql(q{
		SELECT id FROM stream.xreadgroup('refunds', 'billing', 'worker-2');
		SELECT consumer, deliveries FROM stream.xpending('refunds', 'billing')}),
	'worker-1|1',
	'extending the visibility timeout keeps the owner and the delivery count');
is(sql('SELECT stream, grp FROM stream.groups WHERE consumers = 0'),
	'', 'every group of these pages has a consumer');

# --- the queue of a batch handler ---

is(check_page($node, 'docs/clients.md#handlers', 'postgres'), 1, 'its section declares one');

# --- finding and correcting jobs ---

sql('SELECT stream.xdrop(stream) FROM stream.streams');
check_page($node, 'docs/correcting.md', 'postgres');

my $next = q{
	SELECT stream.unpack_json(fields), deliveries
	FROM stream.xreadgroup('invoices', 'billing', 'worker-1', count => 1)};

is(sql($next), '{"order": 4711, "amount": 5}|0', 'the corrected job is first, and has its types');
is(sql($next), '{"order": 4713, "amount": 20}|0', 'the redriven job has a fresh delivery count');
is(sql($next), '', 'the discarded and the cancelled job do not run');
is(sql(q{SELECT stream.xlen('invoices-dead')}), 0, 'the dead-letter queue is empty');

sql(q{
	SELECT stream.xnack('invoices', 'billing', 'FATAL', id, reason => 'other')
	FROM stream.xpending('invoices', 'billing');
	SELECT stream.xreclaim('invoices', 'billing')});
is(sql(recipe('Redrive', 'sql')), 0, 'a redrive whose filter matches no job leaves the others');
is(sql((recipe('Discarding and correcting dead jobs', 'sql'))[1] =~ s/;/ WHERE false/r),
	0, 'so does a cancellation');
is(sql(q{SELECT stream.xredrive('invoices', 'billing')}), 2, 'without ids, all are redriven');

done_testing();
