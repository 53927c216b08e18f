# A private copy of the server's installation, in which a test can exchange the extension's files.
package ServerCopy;

use strict;
use warnings FATAL => 'all';

use File::Basename qw(basename);
use File::Path qw(make_path);
use PostgreSQL::Test::Utils;

# The copy starts with the extension under test.
sub new
{
	my ($class) = @_;
	my $self = bless { root => PostgreSQL::Test::Utils::tempdir() }, $class;
	my @parts = qw(bindir pkglibdir sharedir);

	$self->{$_} = (run_command([ 'pg_config', "--$_" ]))[0] for @parts;
	$self->_copy("$self->{bindir}/pg_config");
	if ((run_command([ "$self->{root}$self->{bindir}/pg_config", '--sharedir' ]))[0] eq
		$self->{sharedir})
	{
		$self->_redirect;
	}
	else
	{
		$self->_copy(@$self{@parts});
	}
	return $self;
}

sub _copy
{
	my ($self, @paths) = @_;

	return system_or_bail(
		"tar -C / -cf - @{[ map { qq{.$_} } @paths ]} | tar -C $self->{root} -xf -");
}

# Some servers, such as conda's, use the original's folders wherever they are copied.  Then only the
# extension is copied, and initdb points each new cluster to it.  This needs PostgreSQL 18.
sub _redirect
{
	my ($self) = @_;
	my ($bin, $lib, $share) = map { "$self->{root}$self->{$_}" } qw(bindir pkglibdir sharedir);

	make_path($lib, $self->extension_dir);
	$self->install;
	append_to_file("$bin/initdb", <<~"SH");
		#!/bin/sh
		exec '$self->{bindir}/initdb' "\$\@" -c 'extension_control_path=$share:\$system' \\
			-c 'dynamic_library_path=$lib:\$libdir'
		SH
	chmod 0755, "$bin/initdb" or die "$bin/initdb: $!";
	for my $program (grep { !-e "$bin/$_" } map { basename($_) } glob "$self->{bindir}/*")
	{
		symlink "$self->{bindir}/$program", "$bin/$program" or die "$bin/$program: $!";
	}
	return;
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
