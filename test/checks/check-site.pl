#!/usr/bin/perl
# Finds what a strict build of the site lets through: pages that the menu or the index lacks,
# links to missing anchors, code blocks that came out as running text or without colours, files
# that a page would fetch from another host, and guides that the search does not find first.
use strict;
use warnings FATAL => 'all';

use File::Basename qw(dirname);
use FindBin;
use lib "$FindBin::Bin/../perl";
use Slurp qw(slurp);

chdir "$FindBin::Bin/../.." or die "chdir: $!\n";

my ($menu, $index) = map { slurp($_) } qw(mkdocs.yml docs/README.md);
my @problems;

for my $page (map { s{^docs/}{}r } glob 'docs/*.md docs/*/*.md')
{
	my $path = 'build/site/' . ($page =~ s/README/index/r =~ s/md$/html/r);
	my $html = slurp($path);

	push @problems, "$page: not in the menu" if $menu !~ / \Q$page\E$/m;
	push @problems, "$page: not in the index"
	  if $page !~ m{^(?:README|internals/)} && index($index, "($page)") < 0;
	push @problems, "$page: a code block is running text" if $html =~ /```|<code>[\w-]+ \w+\n[A-Z]/;
	push @problems, "$page: a code block is not coloured" if $html =~ /<code class="language-/;
	push @problems, "$page: fetches $1"
	  if $html =~ m{(?:\bsrc|<link[^>]* href)="((?:https?:)?//[^"]*)};
	while ($html =~ /<a href="([^":#]*)#([^"]+)"/g)
	{
		my ($file, $anchor) = ($1, $2);
		my $target = $file eq '' ? $html : slurp(dirname($path) . "/$file");

		push @problems, "$page: broken link $file#$anchor" if index($target, qq{id="$anchor"}) < 0;
	}
}
push @problems, 'the search check failed' if system('node', "$FindBin::Bin/check-search.mjs");

die join("\n", @problems), "\n" if @problems;
print "ok documentation site\n";
