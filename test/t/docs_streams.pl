# What the tutorial on streams promises beyond the output that it shows, for an ordinary role.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('streams');

sub ask { return $node->safe_psql('postgres', "SET ROLE app;\n$_[0]") }

$node->safe_psql('postgres', q{
	CREATE ROLE app LOGIN;
	GRANT INSERT ON stream.streams TO app;
	GRANT CREATE ON SCHEMA public TO app});

# The walkthrough in one session, as a reader follows it.  psql prints a notification only after a
# statement, so the session keeps running statements until it has.
my $input = join '', "SET ROLE app;\n",
  manual_text('docs/tutorial.md#streams-in-psql') =~ /^```sql\n(.*?)^```$/msg;
my ($output, $errors) = ('', '');
my $psql = IPC::Run::start([ 'psql', '-XAtq', '-d', $node->connstr('postgres') ],
	\$input, \$output, \$errors);

wait_for {
	$input .= "SELECT;\n";
	$psql->pump_nb;
	$output =~ /notification "stream.parcels"/;
} 'the notification';
$psql->finish;
is($errors, '', 'the walkthrough needs no further privilege');

my $newest = ask(q{SELECT stream.xtail('parcels')});

like($output, qr/with payload "$newest"/, 'the notification has the newest id');

done_testing();
