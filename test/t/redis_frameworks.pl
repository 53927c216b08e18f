# Stream frameworks run, and readers outside SQL decode packed JSON, as the manual says.
use strict;
use warnings FATAL => 'all';

use HTTP::Tiny;
use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "stream.redis_database = 'postgres,latin'");
my $dir = "$ENV{STREAM_TREE}/test/drivers";
my $url = "redis://app:secret\@127.0.0.1:$port";

# The output of a program, which must succeed without a warning.
sub output_of
{
	my ($name, @command) = @_;
	my $succeeded = IPC::Run::run(\@command, \'', \my $out, \my $err,
		IPC::Run::timeout($PostgreSQL::Test::Utils::timeout_default));

	ok($succeeded && $err eq '', $name) or diag("$out\n$err");
	return $out;
}

sub symfony
{
	my ($task) = @_;

	return output_of("Symfony: $task", 'php', "$dir/symfony_messenger.php", "$url/jobs", $task);
}

symfony('send');
is(symfony(3), "a\nbad\nb\n", 'a failing job does not stop the queue');
$node->stop('immediate');
$node->start;
wait_port($port);
is(join(' ', sort split /\n/, symfony(4)), 'bad bad bad later',
	'its retries and a delayed job survive a crash');

my $client = RedisPort->login($port);

is($client->call(qw(XLEN jobs)) . $client->call(qw(ZCARD jobs__queue)), ":0\r\n:1\r\n",
	'only the job that is not due remains');

output_of('Moleculer Channels and Socket.IO', 'node', "$dir/redis_frameworks.js", $url,
	'@socket.io/redis-streams-adapter', (recipe('Socket.IO', 'js'))[0]);
is($client->call(qw(DEL socket.io)), ":1\r\n", "the adapter's stream is removed");
output_of("Socket.IO's adapter 0.2, unchanged", 'node', "$dir/redis_frameworks.js", $url,
	'streams-adapter-0.2', 'server.adapter(createAdapter(new Redis(url)))');
output_of("redis-py's lock", '/usr/bin/python3', "$dir/redis_py_lock.py", $url);

subtest 'redis_exporter' => sub {
	my $address = '127.0.0.1:' . PostgreSQL::Test::Cluster::get_free_port();
	my $metrics;

	$client->call(@$_)
	  for [qw(XADD watched 1 n 1)], [qw(XADD watched 2 n 2)], [qw(XGROUP CREATE watched g 0)],
	  [qw(XREADGROUP GROUP g c COUNT 1 STREAMS watched >)];
	my $exporter = IPC::Run::start(
		[
			'prometheus-redis-exporter', "-web.listen-address=$address",
			"-redis.addr=redis://127.0.0.1:$port", '-redis.user=app', '-redis.password=secret',
			'-check-streams=db0=watch*'
		],
		'>&', PostgreSQL::Test::Utils::tempdir() . '/exporter.log');
	my $http = HTTP::Tiny->new(proxy => undef, http_proxy => undef);

	eval { wait_for { ($metrics = $http->get("http://$address/metrics"))->{success} } 'a scrape' }
	  or diag($@);
	$exporter->kill_kill;
	like($metrics->{content}, qr/^redis_$_$/m, $_)
	  for 'up 1', 'stream_length\S+"watched"} 2', 'stream_group_messages_pending\S+"watched"} 1',
	  'connected_clients \d+';
};

subtest 'packed JSON' => sub {
	my $messages = q{[
		{"paid": false, "coupon": null, "user": {"id": 7}, "zip": "12345", "n": -1.5e3},
		{"a": "true", "b": "[x", "c": "007", "d": " 1", "e": "1\n", "f": "",
		 "s": "null", "g": "NaN", "h": "\"q\""},
		{"tags": [], "z\u00fc": "1\u0661"}, {}, [1, "2"], "text", 7, null,
		{"a": 1, "$json": "{}", "longer": "2"}, {"$json": null, "longer": 2}]};
	my $check = <<'PYTHON';
import sys, psycopg, redis
messages, url, conninfo = json.loads(sys.argv[1]), *sys.argv[2:]
client = redis.Redis.from_url(url, decode_responses=True)
client.response_callbacks.clear()
with psycopg.connect(conninfo, autocommit=True, client_encoding="utf8") as db:
    db.execute("SET client_min_messages = error")
    db.execute("SELECT stream.xdeclare('packed', jsonb_build_object('publish', true)),"
               "stream.xgrant('packed', 'ALL', 'app')")
    for message in messages:
        id, = db.execute("SELECT stream.xadd('packed', stream.pack_json(%s::jsonb))::text",
                         [json.dumps(message)]).fetchone()
        row, = db.execute("SELECT fields::text FROM stream.outbox WHERE id = %s", [id]).fetchone()
        raw = client.xrange("packed", id, id)[0][1]
        for pairs in json.loads(row, object_pairs_hook=list), list(zip(raw[::2], raw[1::2])):
            assert unpack(pairs) == message, pairs
assert unpack(list({"n": "1", "$json": "{}", "error": "x"}.items())) == {"n": 1}
assert unpack([("n", "1")]) == {"n": "1"}
PYTHON

	output_of('is decoded from the port and from the outbox', '/usr/bin/python3', '-c',
		(recipe('Decoding typed JSON', 'python'))[0] . $check,
		$messages, $url, $node->connstr('postgres'));
};

subtest 'a database that is not UTF-8' => sub {
	my $warning =
	  qr/Redis endpoint does not convert text for database "latin" with encoding LATIN1/;

	unlike(slurp_file($node->logfile), qr/does not convert/, 'no warning for UTF-8');
	$node->safe_psql('postgres',
		q{CREATE DATABASE latin TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'});
	$node->safe_psql('latin', q{CREATE EXTENSION stream;
		GRANT EXECUTE ON PROCEDURE stream.redis_serve TO app;
		GRANT INSERT ON stream.streams TO app});
	$client->call(qw(SELECT 1));
	is($client->info('server_encoding'), 'LATIN1', 'INFO names the encoding');
	like(slurp_file($node->logfile), $warning, 'and the log has a warning');
	$client->call(qw(XADD s 1 name), "Z\xc3\xbcrich");
	like($client->call(qw(XRANGE s - +)), qr/Z\xc3\xbcrich/, 'clients get their own bytes back');
};

done_testing();
