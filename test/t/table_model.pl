# A stream as a foreign table answers as a heap table with the same rows, and so does xrange.
#
# Each round makes both anew and runs a script of random statements in one session.  They are made
# once, with {T} for the table, and run on each side {S}:
#
#	s	the foreign table, or a partitioned one that consists of it
#	h	the heap table
#	x	a view on xrange, for queries
#
# Answers that differ are shown with the statement.  The script of such a round stays in the log.
use strict;
use warnings FATAL => 'all';

use POSIX ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Time::HiRes ();

my $seconds = $ENV{MODEL_SECONDS} || 6;
random_seed();
my $node = stream_node('main',
	conf => "search_path = 'public, stream'\nautovacuum = off\njit = off\n");
my $columns = 'id streamid, at timestamptz, n int, v numeric, t text, d date';

# o is an ordinary table to join with.
$node->safe_psql('postgres', qq{
	CREATE TABLE h($columns);
	CREATE TABLE o($columns);
	CREATE FOREIGN TABLE s($columns) SERVER stream;
	CREATE TABLE p($columns) PARTITION BY RANGE (at);
	CREATE FOREIGN TABLE p_s(t text, d date, id streamid, n int, at timestamptz, v numeric)
		SERVER stream OPTIONS (stream 's');
	ALTER TABLE p ATTACH PARTITION p_s DEFAULT;
	CREATE TABLE p_old PARTITION OF p FOR VALUES FROM ('1800-01-01') TO ('1900-01-01');
	CREATE FUNCTION seen_s() RETURNS bigint LANGUAGE plpgsql AS
		'BEGIN RETURN (SELECT count(*) FROM s); END';
	CREATE FUNCTION seen_h() RETURNS bigint LANGUAGE plpgsql AS
		'BEGIN RETURN (SELECT count(*) FROM h); END';
	CREATE FUNCTION new_id(bigint, bigint) RETURNS streamid LANGUAGE sql IMMUTABLE
		RETURN (\$1 + \$2 || '-0')::streamid});

sub pick { return $_[ rand(@_) ] }
sub chance { return rand(100) < $_[0] }

# --- ids, times and other values -----------------------------------------------------------------

my @last;			# ms and seq of the newest id
my @known;			# such pairs that are there, or were
my $params;			# of the statement at hand: [type, value]; undef: it has none

use constant LAST_MS => 9224318015999999;	# that a timestamptz can tell
use constant LAST => '18446744073709551615';

sub next_id
{
	my ($ms, $seq) = @last;

	@last = chance(35)
	  ? ($ms, $seq + pick(1, 1, 1, 5, 1000))
	  : ($ms + pick(1, 1, 1, 2, 10, 999, 1000, 60_000, 3_600_000, 86_400_000), pick(0, 0, 0, 1, 7));
	push @known, [@last];
	return join('-', @last);
}

# A value, written out or as a parameter.
sub value
{
	my ($type, $text) = @_;
	my $literal = defined $text ? "$type '$text'" : "NULL::$type";

	return $literal unless $params && chance(70);
	push @$params, [ $type, $literal ];
	return '$' . @$params;
}

sub id_value
{
	my ($ms, $seq) = @{ pick(@known) };

	return value('streamid', pick(undef, '0-0', '0-1', LAST . '-' . LAST)) if chance(4);
	$ms += pick($ms > 0 ? -1 : 0, 1) if chance(10);
	$seq = pick(0, $seq + 1, LAST) if chance(20);
	return value('streamid', "$ms-$seq");
}

# At the time of an entry or beside it, also between two milliseconds.
sub time_value
{
	my $type = pick('timestamptz', 'timestamptz', 'timestamp', 'date');
	my $ms = pick(@known)->[0] + pick(0, 0, 0, -1, 1);
	# a day is left for time zones
	my $end = LAST_MS - ($type eq 'timestamptz' ? 0 : 86_400_000);

	return value($type, pick(undef, 'infinity', '-infinity')) if chance(6);
	$ms = $ms < 0 ? 0 : $ms > $end ? $end : $ms;
	my @time = gmtime(($ms - $ms % 1000) / 1000);
	return value($type, POSIX::strftime('%Y-%m-%d', @time)) if $type eq 'date';
	return value($type, POSIX::strftime('%Y-%m-%d %H:%M:%S', @time)
		. sprintf('.%03d%03d', $ms % 1000, pick(0, 0, 0, 1, 500, 999))
		. ($type eq 'timestamptz' ? '+00' : ''));
}

my @words = ('', ' ', 'a', 'b', 'ab', 'é', '7', '007', '-0', '0', '1.50', '9223372036854775808',
	'x' x 300);

# A row to insert.  Entries without fields are refused, so t is always there.
sub row
{
	my $id = next_id();
	my ($n, $v, $d) = map { chance(15) ? 'NULL' : $_ }
	  (int(rand(8)) - 1, pick('1.50', '-3', '0', '0.001'), "'2026-12-0" . pick(1, 2, 3) . "'");

	return "('$id', streamid '$id', $n, $v, '" . pick(@words) . "', $d)";
}

# Rises with the rows of an INSERT ... SELECT.
sub new_id
{
	my $ms = $last[0];

	@last = ($ms + 1000, 0);
	push @known, map { [ $ms + $_, 0 ] } 1, 2, 7;
	return "new_id($ms, row_number() OVER (ORDER BY id))";
}

# --- statements ----------------------------------------------------------------------------------

# What each <name> may be.  @ is the table that it is about, and <name:b> is about b.
my %grammar = (
	id => [ \&id_value ],
	ids => [ '<id>', '<id>, <ids>', '<id>, <ids>' ],
	time => [ \&time_value ],
	word => [ sub { value('text', pick(@words, undef)) } ],
	number => [ -1 .. 6 ],
	op => [ '=', '<', '<=', '>', '>=', '<>' ],
	not => [ '', '', 'NOT' ],
	end => [ 'min', 'max' ],
	way => [ '', 'DESC' ],
	table => [ '{T}', '{T}', 'o' ],

	condition => [
		('@.id <op> <id>') x 4, ('@.at <op> <time>') x 5,
		'<id> <op> @.id', '<time> <op> @.at', '@.id::timestamptz <op> <time>',
		'@.id <not> BETWEEN <id> AND <id>', '@.id BETWEEN SYMMETRIC <id> AND <id>',
		'@.at <not> BETWEEN <time> AND <time>', '@.at IN (<time>, <time>)',
		('@.id <not> IN (<ids>)') x 2, '@.id = ANY (ARRAY[<ids>])',
		'(@.id, @.n) <op> (<id>, <number>)', '<column> IS <not> NULL',
		('@.t = <word>') x 2, '<word> = @.t', '@.t <> <word>',
		'@.n <op> <number>', '@.v <op> <number>', '@.d > @.at', '<id> < <id>',
		'NOT (<condition>)', ('(<condition> OR <condition>)') x 2, '(<condition> AND <condition>)',
		'<not> EXISTS (SELECT FROM <table> e WHERE e.id <op> @.id AND <condition:e>)',
		'@.id <not> IN (SELECT id FROM <table> i WHERE <where:i>)',
		'@.id <op> (SELECT <end>(id) FROM <table> m WHERE <where:m>)',
		'@.at <op> (SELECT at FROM o ORDER BY id LIMIT 1 OFFSET 3)'
	],
	where => [
		'true', ('<condition>') x 4, ('<condition> AND <condition>') x 3,
		'<condition> AND <condition> AND <condition>'
	],
	# true for most rows, or for few
	many => [
		'true', 'true', '@.id <> <id>', '@.id > <id>', '@.at <op> <time>', '@.n <> 3',
		'@.id IN (<ids>, <ids>)', '(<condition> OR <condition>)'
	],
	few => [
		('@.id BETWEEN <id> AND <id> AND @.id < <id>') x 2, '@.id IN (<ids>)', '@.id = <id>',
		'@.at < <time> AND @.at < <time> AND @.id < <id>', '@.id < <id> AND @.n = <number>',
		('@.n = <number> AND <condition>') x 3, '@.t = <word> AND <condition>'
	],

	column => [ map { "\@.$_" } qw(id at n v t d) ],
	columns => [ '@.*', '@', '@.id, @.t', '<column>', '<column>, <column>', '@.id, @.n + 1, @.t' ],
	aggregate => [
		('count(*)') x 3, 'count(<column>)', '<end>(<column>)', '<end>(@.id)', '<end>(@.at)',
		'sum(@.n)', 'count(DISTINCT @.at)', 'count(*) FILTER (WHERE <condition>)'
	],
	aggregates => [ '<aggregate>', '<aggregate>, <aggregate>', '<aggregate>, <aggregates>' ],
	# nothing is left open
	order => [
		('@.id <way>') x 3, '@.at, @.id', '@.at DESC, @.id DESC', '@.at <way>, @.id <way>',
		'@.at <way>, @.n <way>, @.id <way>', '<column> <way>, @.id <way>',
		'<column> <way> NULLS FIRST, @.at, @.id DESC'
	],
	limit => [ '', '', '', 'LIMIT 1', 'LIMIT 0', 'LIMIT 7', 'OFFSET 3', 'LIMIT 20 OFFSET 40' ],
	join => [ 'JOIN', 'JOIN', 'LEFT JOIN', 'RIGHT JOIN', 'FULL JOIN' ],
	pair => [ '{T} a <join> {T} b', '{T} a <join> o b', 'o a <join> {T} b' ],
	match => [ ('a.id = b.id') x 4, 'a.at = b.at', 'a.id = b.id AND a.n = b.n' ],
	set => [ 'UNION', 'UNION ALL', 'EXCEPT', 'INTERSECT' ],

	# queries whose answer has an order
	ordered => [
		('SELECT <columns:a> FROM {T} a WHERE <where:a> ORDER BY <order:a> <limit>') x 4,
		'SELECT at FROM {T} a WHERE <where:a> ORDER BY at <way> <limit>',
		'SELECT <columns:a>, b.t FROM <pair> ON <match> WHERE <where:a>
			ORDER BY <order:a>, <order:b> <limit>',
		'SELECT <columns:b> FROM {T} a JOIN <table> b ON a.id = b.id AND <condition:b>
			ORDER BY <order:a> <limit>',
		'SELECT id, lag(n) OVER (ORDER BY <order:a>) FROM {T} a WHERE <where:a> ORDER BY <order:a>',
		'SELECT * FROM (SELECT * FROM {T} a WHERE <where:a> ORDER BY <order:a> <limit>) b
			WHERE <where:b> ORDER BY <order:b> <limit>'
	],
	# those of one scan
	plain => [
		('SELECT <columns:a> FROM {T} a WHERE a.id <op> <id> AND a.at <op> <time>
			ORDER BY <order:a>') x 2,
		'SELECT <columns:a> FROM {T} a WHERE a.id IN (<ids>, <ids>) ORDER BY <order:a>',
		'SELECT <columns:a> FROM {T} a ORDER BY <order:a>'
	],
	# those that are read for long
	cursor => [
		('SELECT <columns:a> FROM {T} a WHERE <many:a> ORDER BY <order:a>') x 4,
		'SELECT <aggregates:a> FROM {T} a WHERE <many:a>', 'SELECT count(*) FROM {T}',
		'SELECT a.id, b.n FROM {T} a JOIN <table> b ON a.id = b.id WHERE <many:a>
			ORDER BY <order:a>',
		'SELECT a.id, b.n, b.id FROM <table> a JOIN {T} b ON a.n = b.n AND b.id <op> a.id
			WHERE <many:b> ORDER BY <order:a>, <order:b>',
		'SELECT a.id, (SELECT <aggregate:b> FROM {T} b WHERE b.id <op> a.id AND <many:b>) FROM {T} a
			ORDER BY <order:a>',
		'SELECT a.id, l.* FROM {T} a LEFT JOIN LATERAL
			(SELECT b.id, b.t FROM {T} b WHERE b.id <op> a.id ORDER BY <order:b> LIMIT 2) l
			ON <many:a> ORDER BY <order:a>, l.id',
		'SELECT id, n FROM {T} a WHERE <many:a> UNION ALL SELECT id, n + 1 FROM {T} b WHERE <many:b>
			ORDER BY id, n'
	],
	# those whose answer has none
	loose => [
		('SELECT <columns:a> FROM {T} a WHERE <where:a>') x 2,
		('SELECT <aggregates:a> FROM {T} a WHERE <where:a>') x 4,
		'SELECT t, <aggregates:a> FROM {T} a WHERE <where:a>
			GROUP BY t HAVING <aggregate:a> IS NOT NULL',
		'SELECT <columns:a>, <columns:b> FROM <pair> ON <match> WHERE <where:a> AND <where:b>',
		'SELECT <aggregates:a>, <aggregates:b> FROM <table> a
			LEFT JOIN {T} b ON b.id <op> a.id AND <condition:b> WHERE <where:a>',
		'SELECT <aggregates:a>, <aggregates:b> FROM {T} a JOIN <table> b ON b.at <op> a.at
			WHERE <where:b>',
		'SELECT a.id, l.* FROM <table> a LEFT JOIN LATERAL
			(SELECT b.id, b.t FROM {T} b WHERE b.id <op> a.id AND <where:b>
				ORDER BY <order:b> LIMIT 2) l ON <where:a>',
		'SELECT a.id, l.* FROM <table> a,
			LATERAL (SELECT <aggregates:b> FROM {T} b WHERE b.at <op> a.at AND <where:b>) l',
		'SELECT id, (SELECT <aggregate:b> FROM {T} b WHERE b.id <op> a.id)
			FROM <table> a WHERE <where:a>',
		'SELECT id, n FROM {T} a WHERE <where:a> <set> SELECT id, n FROM <table> b WHERE <where:b>'
	],
	locking => [
		'SELECT a.id, b.id FROM o a JOIN {T} b ON <match> WHERE <where:b> FOR UPDATE OF a',
		'SELECT a.id, b.* FROM o a LEFT JOIN {T} b ON a.id = b.id AND <condition:b>
			FOR UPDATE OF a',
		'SELECT a.id, b.* FROM o a JOIN {T} b ON <match> WHERE <where:b> FOR SHARE'
	],

	row => [ \&row ],
	rows => [ '<row>', ('<row>, <rows>') x 9 ],
	returning => [ '', '', 'RETURNING *', 'RETURNING id, t' ],
	copies => [ 'SELECT i, i, coalesce(n, 0) + 1, t FROM (SELECT <new> i, n, t FROM' ],
	new => [ \&new_id ],
	change => [
		('INSERT INTO {T} VALUES <rows> <returning>') x 3,
		'INSERT INTO {T} VALUES <rows> RETURNING id, seen_{S}()',
		'DELETE FROM {T} WHERE id = <id> RETURNING t, seen_{S}()',
		'INSERT INTO {T}(id, at, n, t) <copies> {T} a WHERE <many:a> ORDER BY id LIMIT 20) q
			ORDER BY i <returning>',
		('DELETE FROM {T} a WHERE <few:a> <returning>') x 3,
		'DELETE FROM {T} a USING <table> b WHERE a.id = b.id AND <few:a> AND <many:b>
			RETURNING a.t, b.n',
		'DELETE FROM {T} a USING <table> b WHERE a.t = b.t AND a.id > b.id
			AND <few:a> AND <many:b>',
		'WITH gone AS (DELETE FROM {T} a WHERE <few:a> RETURNING *)
			INSERT INTO {T}(id, at, n, t) <copies> gone) q ORDER BY i',
		'WITH gone AS (DELETE FROM {T} a WHERE <few:a> RETURNING *),
			new AS (INSERT INTO {T} VALUES <row> RETURNING id, t)
			SELECT (SELECT count(*) FROM <table>), (SELECT count(*) FROM gone), b.*, new.*
			FROM {T} b LEFT JOIN new USING (t) WHERE <where:b>'
	],
	# a query is read on while the table changes
	loop => [
		q{DO $$
		DECLARE r record; n int := 0; seen text := '';
		BEGIN
			FOR r IN SELECT id, t FROM {T} a WHERE <many:a> ORDER BY id <way> LIMIT 70 LOOP
				n := n + 1;
				seen := seen || r.id || ' ' || coalesce(r.t, '-') || ',';
				<step>;
			END LOOP;
			PERFORM set_config('my.seen', seen, false);
		END $$; SELECT current_setting('my.seen')}
	],
	step => [
		'DELETE FROM {T} a WHERE a.id > r.id AND <few:a>', 'DELETE FROM {T} WHERE id = r.id',
		sub { "INSERT INTO {T}(id, at, t) SELECT i, i, 'loop' FROM " . new_id() =~ s/row_.*/n) i/r }
	],
);

sub say
{
	my ($name, $about) = @_;
	my $form = pick(@{ $grammar{$name} });

	return $form->() if ref $form;
	$form =~ s/@/$about/g if $about;
	return $form =~ s/<(\w+)(?::(\w))?>/say($1, $2 || $about)/ger;
}

# --- the script of a round -----------------------------------------------------------------------

my $script;
my @steps;			# {sql => {side => SQL}, sort => has the answer no order?}

sub raw { $script .= "$_;\n" for @_; return }

# Every plan must survive EXPLAIN VERBOSE.
sub explain_plan
{
	my ($sql) = @_;
	my $prepared = $sql =~ s/^PREPARE \w+(.*); EXECUTE \w+/EXECUTE explained/s ? $1 : undef;

	return if $sql =~ /^(FETCH|DO)\b/;
	raw("PREPARE explained$prepared") if defined $prepared;
	$script .= "EXPLAIN (VERBOSE) $sql \\g /dev/null\n\\echo EXPLAIN $#steps :SQLSTATE\n";
	raw('DEALLOCATE explained') if defined $prepared;
	return;
}

sub step_each
{
	my ($sort, %sql) = @_;

	push @steps, { sql => \%sql, sort => $sort };
	explain_plan($sql{$_}) for grep { $_ ne 'h' } sort keys %sql;
	$script .= "\\echo #$#steps $_\n$sql{$_};\n\\echo . :SQLSTATE :ROW_COUNT\n" for sort keys %sql;
	return;
}

sub step
{
	my ($sides, $sql, $sort) = @_;
	my %table = (s => pick('s', 's', 's', 'p'), h => 'h', x => 'x');

	my $side = sub { return $sql =~ s/\{S\}/$_[0]/gr =~ s/\{T\}/$table{$_[0]}/gr };

	return step_each($sort, map { $_ => $side->($_) } split //, $sides);
}

# A statement of this kind, perhaps prepared.
sub statement
{
	my ($sides, $kind) = @_;

	$params = chance(30) ? [] : undef;
	my $sql = say($kind);
	my @params = @{ $params || [] };
	$params = undef;
	$sql = sprintf('PREPARE p%d{S}(%s) AS %s; EXECUTE p%1$d{S}(%4$s)', scalar @steps,
		join(', ', map { $_->[0] } @params), $sql, join(', ', map { $_->[1] } @params)) if @params;
	return step($sides, $sql, $kind !~ /ordered/);
}

# The columns of h from a call of xrange.
sub from_xrange
{
	return "SELECT id, id::timestamptz AS at, (fields->>'n')::int AS n,
		(fields->>'v')::numeric AS v, fields->>'t' AS t, (fields->>'d')::date AS d FROM $_[0]";
}

# A call with a range and a count, in the place of the table.
sub call_query
{
	my $kind = pick('ordered', 'loose');
	my $sql = say($kind);
	my ($from, $to) = map { join('-', @{ pick(@known) }) } 1 .. 2;
	my $count = pick('NULL', 1, 5, 30);
	my ($call, $way) = @{ pick([ "xrange('s', '($from', '$to', $count)", '' ],
		[ "xrevrange('s', '$to', '($from', $count)", 'DESC' ]) };
	my $rows = "SELECT * FROM h WHERE id > '$from' AND id <= '$to' ORDER BY id $way LIMIT $count";

	$call = from_xrange($call);
	return step_each($kind eq 'loose',
		x => $sql =~ s/\{T\}/($call)/gr, h => $sql =~ s/\{T\}/($rows)/gr);
}

sub query
{
	return call_query() if chance(10);
	return chance(3) ? statement('hs', 'locking') : statement('hsx', pick('ordered', 'loose'));
}

# An entry as a producer may write it: fields are missing, there twice, unknown, in any order.  Of
# two with one name the last counts.
sub odd_entry
{
	my $id = next_id();
	my %values = (
		n => [ 0 .. 7 ], v => [ '1.50', '"1.50"', 7, '"-12.25"' ], t => [ map { qq{"$_"} } @words ],
		d => [ '"2026-12-01"', '"2026-12-02"' ], other => [ 1, '""' ]);
	my %last;
	my $fields = join(', ', map { $last{$_} = pick(@{ $values{$_} }); qq{"$_": $last{$_}} }
		map { pick(qw(n v t d other)) } 0 .. rand(6));
	my $row = join(', ', map { defined ? "'" . s/^"|"$//gr . "'" : 'NULL' } @last{qw(n v t d)});

	return step_each(0,
		s => "SELECT xadd('s', '{$fields}', id => '$id')",
		h => "INSERT INTO h VALUES ('$id', streamid '$id', $row) RETURNING id");
}

sub remove_by_function
{
	my @ids = map { "'" . join('-', @$_) . "'" } map { pick(@known) } 0 .. rand(5);
	my $list = join(', ', @ids);
	my $keep = 50 + int(rand(150));
	my ($call, $which) = @{ pick([ "xdel('s', $list)", "IN ($list)" ],
		[ "xtrim('s', $keep)", "NOT IN (SELECT id FROM h ORDER BY id DESC LIMIT $keep)" ]) };

	return step_each(0, s => "SELECT $call",
		h => "WITH d AS (DELETE FROM h WHERE id $which RETURNING id) SELECT count(*) FROM d");
}

# Functions remove what the snapshot of the transaction does not see, too.
sub change
{
	my ($old) = @_;
	my $kind = int(rand(12));

	return odd_entry() if $kind == 0;
	return step('hs', say('loop')) if $kind == 1;
	return remove_by_function() if $kind <= 3 && !$old;
	return statement('hs', 'change');
}

sub check
{
	step('hsx', 'SELECT * FROM {T} ORDER BY id');
	return step_each(0, h => 'SELECT count(*), count(*), 0 FROM h',
		s => "SELECT xlen('s'), xcount('s'), (SELECT count(*) FROM xcheck('s'))");
}

# Entries are saved, and leave memory or stay there.
sub fold
{
	my $point = pick('leave', 'leave', '');
	return ("SET stream.test_point = '$point'", 'CALL fold()', 'RESET stream.test_point');
}

# Another session does something at once.
sub elsewhere
{
	$script .= join(' ', '\! psql -XAtq', "-d '" . $node->connstr('postgres') =~ s/'//gr . "'",
		map { "-c '" . s/\s+/ /gr =~ s/'/'\\''/gr . "'" } @_) . " >/dev/null\n";
	return;
}

# --- transactions --------------------------------------------------------------------------------

my @forward = ('NEXT', 'FORWARD 3', 'FORWARD 30', 'ALL');
my @any = (@forward, 'PRIOR', 'BACKWARD 5', 'BACKWARD ALL', 'FIRST', 'LAST', 'ABSOLUTE 7',
	'RELATIVE -2');

# With savepoints and cursors, while others add and remove.
sub transaction
{
	my $old = chance(30);		# is there one snapshot for all?
	my $late = chance(50);		# does nothing change before the first savepoint?
	my @begin = $late ? qw(change cursor savepoint) : ();
	my @cursors;				# [name, how it can be read, sides]
	my @savepoints;				# how many cursors were open then
	my $n = 0;

	raw('BEGIN' . ($old ? ' ISOLATION LEVEL REPEATABLE READ' : ''));
	for (1 .. 5 + rand(15))
	{
		my $do = shift @begin || pick(('change') x 4, ('query') x 3, ('savepoint') x 2,
			('back') x 3, 'release', ('cursor') x 2, 'added', 'removed', 'folded', 'other');

		if ($do eq 'change' && $late && !@savepoints)
		{
			step('hs', "DELETE FROM {T} WHERE id = '" . LAST . "-0'");
		}
		elsif ($do eq 'change') { change($old) }
		elsif ($do eq 'query') { query() }
		elsif ($do eq 'savepoint')
		{
			raw('SAVEPOINT a' . @savepoints);
			push @savepoints, scalar @cursors;
		}
		elsif ($do eq 'back' && @savepoints)
		{
			my $to = pick(0, $#savepoints);

			raw("ROLLBACK TO a$to");
			$#cursors = $savepoints[$to] - 1;
			$#savepoints = $to;
		}
		elsif ($do eq 'release' && @savepoints)
		{
			raw("RELEASE a$#savepoints");
			pop @savepoints;
		}
		elsif ($do eq 'cursor')
		{
			# xrange begins when its first row is read
			my ($sides, $kind) = @{ pick(([ 'hs', 'cursor' ]) x 2, [ 'hsx', 'plain' ]) };
			my ($scroll, $ways) = @{ pick([ 'SCROLL', \@any ], [ 'NO SCROLL', \@forward ]) };

			push @cursors, [ 'c' . ++$n, $ways, $sides ];
			step($sides, "DECLARE c$n\{S} $scroll CURSOR FOR " . say($kind));
			step($sides, "FETCH 1 FROM c$n\{S}") if $sides eq 'hsx';
		}
		elsif ($do eq 'added')
		{
			my $rows = say('rows');

			elsewhere("INSERT INTO h VALUES $rows; INSERT INTO s VALUES $rows");
		}
		elsif ($do eq 'removed' && !$old && !@cursors)
		{
			# Snapshots do not apply to removals.  Nobody waits for what we have removed.
			my $few = say('few', 'a') =~ s/\{T\}/h/gr;

			elsewhere("WITH d AS (DELETE FROM h WHERE id IN
				(SELECT id FROM h a WHERE $few FOR UPDATE SKIP LOCKED) RETURNING id)
				SELECT xdel('s', id) FROM d");
		}
		elsif ($do eq 'folded') { elsewhere(fold()) }
		elsif ($do eq 'other')
		{
			# takes memory that has become free
			raw("SELECT xadd('other', fields('x', repeat('x', n * 99)))
				FROM generate_series(1, 9) n");
		}
		next unless @cursors && chance(50);
		my ($name, $ways, $sides) = @{ pick(@cursors) };
		step($sides, 'FETCH ' . pick(@$ways) . " FROM $name\{S}");
	}
	check() if chance(30);
	if (chance(30))
	{
		# read on after the transaction
		step('hs', 'DECLARE held{S} SCROLL CURSOR WITH HOLD FOR ' . say('cursor'));
		step('hs', 'FETCH 3 FROM held{S}') if chance(50);
		change($old);
		raw('COMMIT');
		change();
		step('hs', 'FETCH ' . pick(@any) . ' FROM held{S}') for 1 .. 2;
		raw('CLOSE ALL');
	}
	else
	{
		raw(pick('COMMIT', 'COMMIT', 'ROLLBACK'));
	}
	return check();
}

# --- rounds --------------------------------------------------------------------------------------

# The first ids; an hour that comes twice in Berlin; before midnight; the last times.
my @begins = ([ 0, 0 ], [ 1_792_886_399_000, 0 ], ([ 1_796_083_190_000, 3 ]) x 2,
	[ LAST_MS - 5000, 0 ]);

my %settings = (
	(map { ("enable_$_" => [ 'on', 'on', 'off' ]) }
		qw(nestloop hashjoin mergejoin material memoize sort hashagg)),
	parallel_setup_cost => [ (1000) x 9, 0 ], parallel_tuple_cost => [0],
	min_parallel_table_scan_size => [0],
	plan_cache_mode => [ 'auto', 'force_custom_plan', ('force_generic_plan') x 2 ],
	timezone => [ 'UTC', 'Europe/Berlin', 'Asia/Kolkata', 'America/Los_Angeles' ],
	work_mem => [ '64kB', '4MB' ],
);

sub write_round
{
	@steps = ();
	$script = "\\pset null ~\n";
	@last = @{ pick(@begins) };
	@known = ([@last]);
	raw("SET $_ = '" . pick(@{ $settings{$_} }) . "'") for sort keys %settings;
	raw('TRUNCATE h, o');
	raw("SELECT xdrop('s')");
	raw(sprintf(q{SELECT xdeclare('s', '{"node_max_entries": %d}')}, pick(2, 5, 20, 100)));
	raw('CREATE OR REPLACE VIEW x AS ' . from_xrange(pick("xrange('s')", "xrevrange('s')")));
	for (1 .. 1 + rand(12))
	{
		if (chance(50)) { odd_entry() for 0 .. rand(8) }
		else { step('hs', 'INSERT INTO {T} VALUES ' . say('rows') . ', ' . say('rows')) }
	}
	raw('INSERT INTO o SELECT * FROM h WHERE n > 2; INSERT INTO o VALUES ' . say('rows'));
	raw('ANALYZE h, o, s, p') if chance(30);
	raw(fold()) if chance(50);
	query() for 1 .. 15;
	for (1 .. 3)
	{
		step('hs', 'INSERT INTO {T} VALUES ' . say('rows') . ', ' . say('rows'));
		transaction();
		change();
		raw(fold()) if chance(30);
		query() for 1 .. 3;
	}
	return check();
}

# Returns what went wrong, or nothing.
sub run_round
{
	my ($round) = @_;
	my $file = "$PostgreSQL::Test::Utils::log_path/round$round.sql";

	append_to_file($file, $script);
	my ($out, $err) = run_command([ 'psql', '-XAtqf', $file, '-d', $node->connstr('postgres') ]);
	my %answer = $out =~ /^#(\d+ \w)\n(.*?^\. \w{5} \d+)$/msg;

	return "$file, EXPLAIN of step $1\n" . substr($err, 0, 1000)
	  if $out =~ /^EXPLAIN (\d+) (?!00000)/m;
	for my $i (0 .. $#steps)
	{
		my ($sql, $sort) = @{ $steps[$i] }{qw(sql sort)};
		my %got = map { $_ => $answer{"$i $_"} // '(nothing)' } keys %$sql;

		%got = map { $_ => join("\n", sort split /\n/, $got{$_}) } keys %got if $sort;
		# nothing here is an error
		my ($side) = grep { $got{$_} ne $got{h} || $got{$_} !~ /^\. 00000 /m } sort keys %got;
		return "$file, step $i\n$sql->{$side}\n--- answers\n" . substr($got{$side}, 0, 2000)
		  . "\n--- and should answer\n" . substr($got{h}, 0, 2000)
		  . "\n" . substr($err, 0, 1000) if defined $side;
	}
	unlink $file;
	return;
}

my $end = Time::HiRes::time() + $seconds;
my ($rounds, $statements, $wrong) = (0, 0, 0);

while (Time::HiRes::time() < $end && $wrong < 3)
{
	write_round();
	my $error = run_round(++$rounds);
	$statements += @steps;
	next unless defined $error;
	$wrong++;
	diag("round $rounds: $error");
}
is($wrong, 0, "$rounds rounds with $statements statements");

done_testing();
