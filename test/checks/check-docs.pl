#!/usr/bin/perl
# Finds broken references to and from the documentation: Markdown links and their anchors,
# source paths quoted in a page, page names in other files (alerts, comments, hints), and
# pages that cannot be reached from the README.  External links are not followed.
# Also finds guides that share the name of a stream.
use strict;
use warnings FATAL => 'all';

use Cwd qw(abs_path);
use File::Basename qw(dirname);
use File::Find qw(find);
use FindBin;
use lib "$FindBin::Bin/../perl";
use Slurp qw(slurp);

chdir "$FindBin::Bin/../.." or die "chdir: $!\n";

my (@problems, %links);

sub prose
{
	my ($page) = @_;

	return slurp($page) =~ s/^```.*?^```$//msgr;
}

# Anchors are derived from headings as on GitHub.
sub resolves
{
	my ($target) = @_;
	my ($path, $anchor) = split /#/, $target;

	return 0 unless -e $path;
	return 1 unless defined $anchor;
	return scalar grep { lc(s/[^\w -]//gr =~ tr/ /-/r) eq $anchor } prose($path) =~ /^#+ (.*)$/mg;
}

sub check_page
{
	my ($page) = @_;
	my $text = prose($page);
	my $folders = 'src|sql|test|clients|monitoring|packaging|tools';
	my $layers = join '|', map { s{^src/}{}r } grep { -d } glob 'src/*';

	for my $link ($text =~ /\]\((?!https?:)([^)]+)\)/g)
	{
		my $target = $link =~ /^#/ ? "$page$link" : dirname($page) . "/$link";

		if (resolves($target))
		{
			push @{ $links{ abs_path($page) } }, abs_path($target =~ s/#.*//r);
		}
		else
		{
			push @problems, "$page: broken link $link";
		}
	}

	# A path with capitals has a placeholder in it.
	push @problems, map { "$page: no such file $_" }
	  grep { !-e && !-e "src/$_" }
	  $text =~ m{`((?:$folders|$layers)/[a-z\d_./-]+(?:README\.md)?)[` ]}g;
	return;
}

sub check_source
{
	my ($file) = @_;

	push @problems, map { "$file: no such page or section $_" }
	  grep { !resolves($_) }
	  slurp($file) =~
	  m{((?:(?:docs|monitoring|tools|clients)/(?:\w+/)*)?\w[\w-]*\.md\b(?:#[\w-]+)?)}g;
	return;
}

# A reader who follows several guides in one database must not mix their jobs.
sub check_stream_names
{
	my %guides;

	for my $page (glob 'docs/guides/*.md docs/patterns.md')
	{
		my $text = slurp($page);

		$guides{$_}{$page} = 1
		  for $text =~ /\bx(?:add\w*|queue|declare|group_declare|capture|schedule)\('([^']+)'/g,
		  $text =~ /\bOPTIONS \(stream '([^']+)'/g;
	}
	push @problems, map { join(', ', sort keys %{ $guides{$_} }) . ": all use the stream $_" }
	  grep { keys %{ $guides{$_} } > 1 } sort keys %guides;
	return;
}

check_stream_names();

my @files = (glob('*.md'), qw(Makefile META.json));

find({ no_chdir => 1, wanted => sub { push @files, $_ if -f && -T } },
	qw(clients/examples docs monitoring packaging sql src test tools));
for my $file (@files)
{
	if ($file =~ /\.md$/)
	{
		check_page($file);
	}
	else
	{
		check_source($file);
	}
}

my @queue = abs_path('README.md');
my %reached;

while (my $page = shift @queue)
{
	push @queue, @{ $links{$page} // [] } unless $reached{$page}++;
}
push @problems, map { "$_: not reachable from the README" }
  grep { m{^docs/} && !$reached{ abs_path($_) } } @files;

die join("\n", @problems), "\n" if @problems;
print "ok documentation links\n";
