# The order service of clients/examples in both languages, and add() with each database library.
use strict;
use warnings FATAL => 'all';

use Fcntl qw(:flock);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients start_program output await_output end_program);

my $dir = install_clients();
my $node = stream_node('service');
my $orders = "$ENV{STREAM_TREE}/clients/examples/orders";
my @languages = qw(js python);
my %suffix = (js => 'mjs', python => 'py');

sub start
{
	my ($language, $name) = @_;

	return start_program({ PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => $language },
		"$name.$suffix{$language}");
}

sub await
{
	my ($condition) = @_;

	for my $language (@languages)
	{
		wait_for { $node->safe_psql($language, "SELECT $condition") eq 't' } $condition;
	}
	return;
}

$node->safe_psql('postgres', slurp_file("$orders/schema.sql"));
for my $language (@languages)
{
	my $code = slurp_file("$orders/service.$suffix{$language}");

	cmp_ok($code =~ tr/\n//, '<=', 30, "$language: the service is short");
	append_to_file("$dir/service.$suffix{$language}", $code);
	$node->safe_psql('template1', "CREATE DATABASE $language TEMPLATE postgres");
}

# The receipt of a slow customer waits for the gate with that customer's name, a locked file.
my %gate;
for my $customer (qw(slow0 slow70))
{
	open($gate{$customer}, '>', "$dir/$customer") or die "open: $!";
	flock($gate{$customer}, LOCK_EX) or die "flock: $!";
}
append_to_file("$dir/mail.mjs", qq{
import { execFile } from 'node:child_process';
import { writeSync } from 'node:fs';
import { promisify } from 'node:util';
export async function sendReceipt({ id, customer }, { signal }) {
	if (/slow/.test(customer)) {
		await promisify(execFile)('flock', ['$dir/' + customer, 'true'], { signal });
	}
	writeSync(1, `receipt \${id}\\n`);
}
});
append_to_file("$dir/mail.py", qq{
import fcntl, os
def send_receipt(order):
    if 'slow' in order['customer']:
        with open('$dir/' + order['customer']) as gate:
            fcntl.flock(gate, fcntl.LOCK_SH)
    os.write(1, f"receipt {order['id']}\\n".encode())
});

# Of 300 orders, three have a negative amount and four a slow customer.  The shop runs the service
# while it takes them.
append_to_file("$dir/shop.mjs", q{
import pg from 'pg';
import { takeOrder } from './service.mjs';
const client = new pg.Client();
await client.connect();
await client.query('BEGIN');
for (let n = 1; n <= 300; n++) {
	await takeOrder(client, n % 70 ? 'Ada' : `slow${n % 140}`, n % 99 ? n : -1);
}
await client.query('COMMIT');
await client.end();
});
append_to_file("$dir/shop.py", q{
import psycopg, service
with psycopg.connect() as conn, conn.transaction():
    for n in range(1, 301):
        service.take_order(conn, 'Ada' if n % 70 else f'slow{n % 140}', n if n % 99 else -1)
service.worker.run()
});

# Billing is blocked at order 150 during the restart, and at order 250 during the SIGTERM.
for my $language (@languages)
{
	$node->safe_psql($language, q{
		CREATE TABLE gate150();
		CREATE TABLE gate250();
		CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			IF new.purchase_id >= 150 THEN LOCK gate150 IN ACCESS SHARE MODE; END IF;
			IF new.purchase_id >= 250 THEN LOCK gate250 IN ACCESS SHARE MODE; END IF;
			RETURN new;
		END $$;
		CREATE TRIGGER hold BEFORE INSERT ON invoice FOR EACH ROW EXECUTE FUNCTION hold()});
	$node->safe_psql($language, "BEGIN; LOCK gate$_; PREPARE TRANSACTION '$language$_'")
	  for 150, 250;
}

my %first = map { ($_ => start($_, 'shop')) } @languages;

await_output($_, qr/^receipt/m, 296) for values %first;
await('count(*) = 148 FROM invoice');
$node->stop;
flock($gate{slow0}, LOCK_UN);
$node->start;
$node->safe_psql($_, "ROLLBACK PREPARED '${_}150'") for @languages;
await('count(*) = 247 FROM invoice');
$_->{run}->signal('TERM') for values %first;
flock($gate{slow70}, LOCK_UN);
$node->safe_psql($_, "ROLLBACK PREPARED '${_}250'") for @languages;
is(end_program($first{$_}), 0, "$_: it exits after SIGTERM") for @languages;

my %second = map { ($_ => start($_, 'service')) } @languages;

await('count(*) >= 297 FROM invoice');
await(q{acked = 300 FROM stream.groups WHERE grp = 'receipts'});
await(q{count(*) = 3 FROM stream.pending WHERE reason ~ 'invoice_cents_check'});
for my $language (@languages)
{
	end_program($second{$language}, 'TERM');
	my @receipts = map { output($_->{$language}) =~ /^receipt (\d+)$/mg } \%first, \%second;

	is(join(' ', sort { $a <=> $b } @receipts), join(' ', 1 .. 300), "$language: 300 receipts");
	is($node->safe_psql($language, 'SELECT count(*), count(DISTINCT purchase_id) FROM invoice'),
		'297|297', "$language: 297 bills, each once");
}

# --- add ---

my %libraries = (js => 'node-postgres,Knex',
	python => 'psycopg 3,asyncio,psycopg 2,SQLAlchemy Session,SQLAlchemy Connection,Django');
$node->safe_psql($_, q{
	SELECT stream.xdeclare(key) FROM unnest('{added,later,values}'::text[]) key}) for @languages;
my %adding = map { ($_ => start($_, 'worker_add')) } @languages;

for my $language (@languages)
{
	is(end_program($adding{$language}), 0, "$language: add") or diag(output($adding{$language}));
	is($node->safe_psql($language, q{
		SELECT string_agg(fields->>'by', ',' ORDER BY id), max(fields->>'end')
		FROM stream.xrange('added')}),
		"$libraries{$language}|COMMIT", "$language: joins the transaction of each library");
	is($node->safe_psql($language, q{SELECT due FROM stream.delayed WHERE stream = 'later'}),
		'2999-01-01 00:00:00+00', "$language: takes a due time");
	is($node->safe_psql($language, q{
		SELECT stream.unpack_json(fields) FROM stream.xrange('values')}),
		qq{null\n[1, "a"]\n"it's ? \$1 %s"}, "$language: and any JSON value");
}

done_testing();
