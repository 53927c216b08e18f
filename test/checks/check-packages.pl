#!/usr/bin/perl
# What packages say of the extension agrees with its sources: META.json by the rules of
# PGXN (https://pgxn.org/spec), debian/, and the files that `make install` installs.
#
# It builds no package; test/releases/packages.sh does.  `make check-packages` runs it.
use strict;
use warnings;

use File::Basename;
use File::Find;
use File::Temp;
use FindBin;
use lib "$FindBin::Bin/../perl";
use JSON::PP;
use Slurp qw(slurp);

chdir dirname(__FILE__) . '/../..' or die "$!";

my $bad = 0;
sub check
{
	my ($ok, $what) = @_;
	print "$what\n" if !$ok;
	$bad ||= !$ok;
}

my ($version) = slurp('stream.control') =~ /^default_version = '(.*)'/m;

# --- META.json ------------------------------------------------------------

# A rule is a pattern, a function, a list of one rule, or the rules of an object's keys.
# A key with ! is required, * stands for any, and what begins with x_ is free.
my $text = qr/\S/;
my $url = qr{\A\w+://[^/]+};
my $name = qr{\A[^\s/\\[:cntrl:]]{2,}\z};
my $semver = qr/(?:0|[1-9]\d*)(?:\.(?:0|[1-9]\d*)){2}(?:-[\w.-]+)?/a;
my $range = qr/\A(?:(?:[<>]=?|[!=]=)?\s*(?:$semver|0)(?:,\s*|\z))+\z/;
my $ours = qr/\A\Q$version\E\z/;
my $path = sub { -e $_[0] };

my %relations = map { $_ => { '*' => $range } } qw(requires recommends suggests conflicts);
my %spec = (
	'name!' => $name,
	'version!' => $ours,
	'abstract!' => $text,
	'maintainer!' => [$text],
	'license!' => qr/\Apostgresql\z/,
	'provides!' => { 'stream!' =>
		{ 'file!' => $path, 'version!' => $ours, abstract => $text, docfile => $path } },
	'meta-spec!' => { 'version!' => qr/\A1\.0\.0\z/, url => $url },
	description => $text,
	generated_by => $text,
	release_status => qr/\A(?:stable|testing|unstable)\z/,
	tags => [qr{\A[^/\\[:cntrl:]]{1,256}\z}],
	no_index => { file => [$path], directory => [$path] },
	prereqs => { map { $_ => \%relations } qw(configure build test runtime develop) },
	resources => {
		homepage => $url,
		license => [$url],
		bugtracker => { web => $url, mailto => qr/@/ },
		repository => { web => $url, url => $url, type => qr/\A[^A-Z]+\z/ } });

sub check_meta
{
	my ($where, $rule, $value) = @_;

	if (ref $rule eq 'HASH' && ref $value eq 'HASH')
	{
		for my $key (map { /(.*)!$/ } keys %$rule)
		{
			check(exists $value->{$key}, "$where/$key is missing");
		}
		for my $key (grep { !/^x_/i } keys %$value)
		{
			my $of_key = $rule->{"$key!"} || $rule->{$key} || $rule->{'*'};
			check($of_key, "$where/$key is unknown");
			check_meta("$where/$key", $of_key, $value->{$key}) if $of_key;
		}
	}
	elsif (ref $rule eq 'ARRAY')
	{
		check_meta($where, $rule->[0], $_) for ref $value eq 'ARRAY' ? @$value : $value;
	}
	else
	{
		my $ok = !ref $value && defined $value
			&& (ref $rule eq 'CODE' ? $rule->($value) : ref $rule eq 'Regexp' && $value =~ $rule);
		check($ok, "$where is wrong: " . JSON::PP->new->allow_nonref->encode($value));
	}
}

my $meta = decode_json(slurp('META.json'));
check_meta('META.json', \%spec, $meta);

# --- debian/ --------------------------------------------------------------

my ($package, $suite) = slurp('debian/changelog') =~ /\A\S+ \((.*)-\w+\) (\w+);/;
check($package eq $version, "debian/changelog: the first version is $package, not $version");
check(($suite eq 'UNRELEASED') == (slurp('CHANGELOG.md') =~ /^## \Q$version\E, not released/m),
	'debian/changelog and CHANGELOG.md disagree: is the version released?');

my $control = slurp('debian/control.in');
check($control =~ /^Maintainer: \Q$meta->{maintainer}\E <\S+>$/m,
	'debian/control.in: another maintainer than META.json');
check(slurp('debian/control') eq $control =~ s/PGVERSION/15/gr,
	'debian/control is not debian/control.in for the server of Debian 12');

# --- package.json ---------------------------------------------------------

# npm reads it when it installs the Node library from a git URL.
my ($top, $node) = map { decode_json(slurp("$_/package.json")) } '.', 'clients/node';
my $json = JSON::PP->new->canonical->allow_nonref;
check($json->encode($top->{$_}) eq $json->encode($node->{$_}),
	"package.json: $_ differs from clients/node/package.json")
	for qw(name version license engines dependencies peerDependencies);
check($top->{$_} eq "clients/node/$node->{$_}", "package.json: $_ is not the library's")
	for qw(main types);
check($top->{devDependencies}{$_} eq $node->{devDependencies}{$_},
	"package.json: another version of $_ than in clients/node/package.json")
	for keys %{ $top->{devDependencies} };

# --- clients/ -------------------------------------------------------------

for my $file ('package.json', glob 'clients/*/package*.json clients/*/pyproject.toml')
{
	my $data = $file =~ /json$/ ? decode_json(slurp($file))
		: { slurp($file) =~ /^(version) = "(.*)"/m };

	# A lock file has the version twice.
	check($_->{version} eq $version, "$file: the version is $_->{version}, not $version")
		for $data, $data->{packages}{''} // ();
}

# --- installed files ------------------------------------------------------

# The images in packaging/Dockerfile take these two folders and nothing else.
my ($lib, $share) = map { chomp(my $dir = `"$ENV{PG_CONFIG}" --$_`); $dir } qw(pkglibdir sharedir);
my @expected = ("$lib/stream.so", "$lib/stream_listener",
	map { "$share/extension/" . basename($_) }
		'stream.control', "stream--$version.sql", glob 'src/ext/updates/stream--*--*.sql');

my $root = File::Temp->newdir;
my @installed;
system('make', '-s', 'install', "DESTDIR=$root") == 0 or die "make install failed\n";
find(sub { push @installed, substr($File::Find::name, length $root) if -f }, "$root");
check("@{[sort @installed]}" eq "@{[sort @expected]}",
	"installed: @{[sort @installed]}\nexpected: @{[sort @expected]}");

# --- the server to build for ----------------------------------------------

chomp(my $bindir = `"$ENV{PG_CONFIG}" --bindir`);
my $bin = File::Temp->newdir;
open(my $wrapper, '>', "$bin/pg_config") or die "$bin/pg_config: $!";
print $wrapper qq{#!/bin/sh\nexec "$bindir/pg_config" "\$@"\n};
close $wrapper or die "$bin/pg_config: $!";
chmod 0755, "$bin/pg_config";
{
	local $ENV{PATH} = "$bin:$ENV{PATH}";
	delete local @ENV{qw(PG_CONFIG MAKEFLAGS)};
	my $chosen = `make -s --eval 'chosen: ; \@echo \$(PG_CONFIG)' chosen`;

	check($chosen eq "$bin/pg_config\n", "make does not use the pg_config in PATH, but $chosen");
}

print 'ok packages - ', scalar @installed, " files\n" if !$bad;
exit $bad;
