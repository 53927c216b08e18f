#!/usr/bin/perl
# Translates stream-queries.yml (postgres_exporter) into stream.collector.yml (sql_exporter).
# With --check, fails if the collector is out of date.
#
# Core Perl has no full YAML parser, so this accepts only the layout of the source file
# and rejects any other line.
use strict;
use warnings FATAL => 'all';

use FindBin;

my $source = "$FindBin::Bin/stream-queries.yml";
my $target = "$FindBin::Bin/stream.collector.yml";

sub slurp
{
	my ($path) = @_;

	open(my $in, '<', $path) or die "$path: $!\n";
	my $text = do { local $/ = undef; <$in> };
	close($in);
	return $text;
}

sub parse_queries
{
	my ($text) = @_;
	my @queries;

	for my $line (split /\n/, $text)
	{
		next if $line =~ /^(?:#.*|  query: \||  metrics:|  master: true)?$/;
		if ($line =~ /^(\w+):$/)
		{
			push @queries, { name => $1, sql => '', labels => [], values => [] };
		}
		elsif ($line =~ /^    - (\w+): \{usage: LABEL\}$/)
		{
			push @{ $queries[-1]{labels} }, $1;
		}
		elsif ($line =~ /^    - (\w+): \{usage: (GAUGE|COUNTER), description: (".*")\}$/)
		{
			push @{ $queries[-1]{values} }, { column => $1, type => lc $2, help => $3 };
		}
		else
		{
			die "$source: unexpected line: $line\n" if $line !~ /^    [^-]/;
			$queries[-1]{sql} .= "  $line\n";
		}
	}
	return @queries;
}

sub collector
{
	my @queries = @_;
	my $yaml = "# Generated from stream-queries.yml by generate.pl. Do not edit.\n"
	  . "collector_name: stream\n\nmetrics:\n";

	for my $query (@queries)
	{
		my $labels = join ', ', @{ $query->{labels} };

		$yaml .= <<"END" for @{ $query->{values} };
  - metric_name: $query->{name}_$_->{column}
    type: $_->{type}
    help: $_->{help}
    key_labels: [$labels]
    values: [$_->{column}]
    query_ref: $query->{name}
END
	}
	$yaml .= "\nqueries:\n";
	$yaml .= "  - query_name: $_->{name}\n    query: |\n$_->{sql}" for @queries;
	return $yaml;
}

my $yaml = collector(parse_queries(slurp($source)));

if (@ARGV)
{
	die "usage: $0 [--check]\n" if "@ARGV" ne '--check';
	die "$target is out of date: run $0\n" if slurp($target) ne $yaml;
	print "ok sql_exporter collector is up to date\n";
}
else
{
	open(my $out, '>', $target) or die "$target: $!\n";
	print {$out} $yaml;
	close($out) or die "$target: $!\n";
}
