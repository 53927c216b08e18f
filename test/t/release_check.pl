# make release-check records what has passed, resumes, and repeats what a commit may have changed.
# It runs in a repository of its own, with stand-ins for its commands.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir();
my $repo = "$dir/first";

local $ENV{PATH} = "$dir/bin:$ENV{PATH}";
local @ENV{qw(TESTS FILES)} = (' narrowed') x 2;
local @ENV{ map { ("GIT_${_}_NAME", "GIT_${_}_EMAIL") } qw(AUTHOR COMMITTER) } = ('test') x 4;

sub shell
{
	my ($script) = @_;

	return system_or_bail('bash', '-ec', "cd '$repo'; $script");
}

# Returns whether the check passed, its output, and the commands that it ran.
sub release_check
{
	my (%faults) = @_;

	unlink "$dir/ran", "$dir/faults";
	append_to_file("$dir/faults", join ' ', map { "$_='$faults{$_}'" } keys %faults);
	append_to_file("$dir/ran", '');
	my $passed = IPC::Run::run([ 'bash', "$repo/test/releases/check.sh" ], '>&', \my $output);
	return ($passed ? 'passed' : 'failed', $output, split /\n/, slurp_file("$dir/ran"));
}

sub commands_of
{
	my ($result, undef, @ran) = release_check(@_);

	return join ', ', $result, @ran;
}

mkdir $_ or die "$_: $!" for $repo, "$dir/bin";
append_to_file("$dir/bin/make", <<"END");
#!/bin/bash
source '$dir/faults'
echo "\$*\$TESTS\$FILES" >>'$dir/ran'
[[ \$* != "\$FAIL" ]] || exit 1
[[ \$* != "\$KILL" ]] || kill -KILL \$PPID
[[ \$* != "\$EDIT" ]] || echo edit >>src/a.c
END
chmod 0755, "$dir/bin/make" or die "chmod: $!";
shell(qq{git init -q; mkdir -p src docs test/releases; touch src/a.c docs/{install,concepts}.md
	echo "default_version = '1.2.3'" >stream.control
	cp '$ENV{STREAM_TREE}/test/suites.sh' test
	cp '$ENV{STREAM_TREE}/test/releases/check.sh' test/releases
	cp '$dir/bin/make' test/releases/roots.sh
	git add .; git commit -qm first});

my @built = qw(src/api/a.o stream.so stream_listener);
shell("mkdir src/api; touch @built; printf '%s\\n' @built >>.git/info/exclude");
is(commands_of(KILL => 'test-all STAGES=platforms'),
	'failed, test, test-all STAGES=tap-long, test-all STAGES=platforms',
	"the caller's choice of tests is ignored");
is(join(' ', grep { -e "$repo/$_" } @built), '', 'and so is an earlier build');

my ($result, $output, @ran) = release_check(FAIL => 'test-pg19');
is("$result, $ran[0], $ran[-1]", 'failed, test-all STAGES=platforms, test-image',
	'it resumes at the interrupted command, and goes on after a failure');
like($output, qr/To repeat a command:\n +make test-pg19\n\z/, 'it names the failed command');

shell("git add .; git commit -qm record; git clone -q . '$dir/second'");
$repo = "$dir/second";
is(commands_of(), 'passed, test-pg19', 'another clone runs only what has not passed');
is(commands_of(), 'passed', 'and then nothing');

shell('echo edit >>docs/install.md');
is(commands_of(), 'failed', 'uncommitted changes are refused');
shell('git commit -qam docs');
is(commands_of(), 'passed, test', 'the record of results repeats only the short suite');
shell('echo edit >>docs/concepts.md; git commit -qam docs');
like(commands_of(), qr/^passed, test, .*STAGES=tap-long, .*STAGES=lint$/,
	'another page repeats both suites, which run its examples');

shell('echo edit >>src/a.c; git commit -qam source');
is(commands_of(EDIT => 'test'), 'failed, test', 'an edit during a command ends the check');
shell('git checkout -q src');
like(commands_of(), qr/^passed, test, .*STAGES=fuzz, .*test-pg19, bench [^,]*$/,
	'that command is not recorded, and a change of the source repeats what depends on it');

shell(q{sed -i s/1.2.3/1.3.0/ stream.control; git commit -qam version});
like(commands_of(), qr/^passed, test, .*tap ledger, bare, bare, 17, test-image$/,
	'a new version repeats everything');

done_testing();
