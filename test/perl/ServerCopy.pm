# A private copy of the server's installation, in which a test can exchange the extension's files.
package ServerCopy;

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;

# The copy starts with the extension under test.
sub new
{
	my ($class) = @_;
	my $self = bless { root => PostgreSQL::Test::Utils::tempdir() }, $class;
	my @parts = qw(bindir pkglibdir sharedir);

	$self->{$_} = (run_command([ 'pg_config', "--$_" ]))[0] for @parts;
	system_or_bail(
		"tar -C / -cf - @{[ map { qq{.$self->{$_}} } @parts ]} | tar -C $self->{root} -xf -");
	return $self;
}

# The option of that name for a node that runs from the copy.
sub install_path
{
	my ($self) = @_;

	return "$self->{root}$self->{bindir}" =~ s{/bin$}{}r;
}

sub extension_dir
{
	my ($self) = @_;

	return "$self->{root}$self->{sharedir}/extension";
}

sub library
{
	my ($self) = @_;

	return (glob "$self->{root}$self->{pkglibdir}/stream.*")[0];
}

# Installs a release that test/releases/build.sh has built, or else the extension under test.
sub install
{
	my ($self, $release) = @_;
	my ($libraries, $shared) =
	  map { $release ? "$ENV{STREAM_RELEASES}/$release/$_" : $self->{$_} } qw(pkglibdir sharedir);
	my $pkglibdir = "$self->{root}$self->{pkglibdir}";

	unlink glob "$pkglibdir/stream[._-]* " . $self->extension_dir . '/stream[.-]*';
	system_or_bail('cp', glob("$libraries/stream[._-]*"), $pkglibdir);
	system_or_bail('cp', glob("$shared/extension/stream[.-]*"), $self->extension_dir);
	return;
}

1;
