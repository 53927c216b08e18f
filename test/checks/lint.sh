#!/bin/bash
# Runs the linters.
#
#	test/checks/lint.sh			on every source file that test/lint-exempt does not list
#	test/checks/lint.sh FILE...	on these files, named from the top of the checkout
#
# test/checks/indent.sh FILE... fixes the layout of C files.
set -uo pipefail
source "$(dirname "$0")/../lib.sh"
cd "$ROOT" || exit

if [ $# -gt 0 ]; then
	ls -- "$@" >/dev/null || exit
	files=("$@")
else
	mapfile -t files < <(find . \( -name .git -o -name build -o -path './debian/*' \
		-o -name node_modules -o -path './clients/*/dist' \) -prune -o \
		-type f -print | sed 's|^\./||' | grep -vxFf test/lint-exempt | sort)
fi
status=0

# lint PATTERN COMMAND...: runs the command on the files whose paths match.
lint()
{
	local matching

	mapfile -t matching < <(printf '%s\n' "${files[@]}" | grep -P "$1")
	shift
	[ ${#matching[@]} -eq 0 ] || "$@" "${matching[@]}" || { echo "lint: $1 failed"; status=1; }
}

# The analyzer's default budget for a function, 225,000 nodes, takes seven minutes in all.
clang_tidy()
{
	printf '%s\n' "$@" | xargs -P "$(nproc)" -I {} clang-tidy-22 --quiet {} -- -std=gnu23 \
		-Xclang -analyzer-config -Xclang max-nodes=20000 \
		-Isrc -Isrc/engine -Itest/unit -isystem "$("$PG_CONFIG" --includedir-server)" \
		-isystem /usr/include/postgresql -D_GNU_SOURCE -DENGINE_TEST -DSTREAM_VERSION='"0"' 2>&1 |
		sed '/^[0-9]* warnings\? generated\.$/d'
}

# Checks each Node package that has one of the files, with its own eslint and tsc.
node_packages()
{
	local name failed=0

	for name in $(printf '%s\n' "$@" | cut -d / -f 2 | sort -u); do
		clients/build.sh "$name" && (cd "clients/$name" &&
			node_modules/.bin/tsc --strict --noEmit &&
			node_modules/.bin/eslint --max-warnings 0 .) || failed=1
	done
	return $failed
}

# The JavaScript of the tests and examples, with the Node library's eslint.
test_javascript()
{
	clients/build.sh node && clients/node/node_modules/.bin/eslint --max-warnings 0 \
		--config test/checks/eslint.config.mjs "$@"
}

line_length()
{
	perl -CSD -MText::Tabs -lne 'BEGIN { $tabstop = 4 }
		if (length(expand($_)) > 100) { print "$ARGV:$.: longer than 100 columns"; $long = 1 }
		close ARGV if eof;
		END { $? = 1 if $long }' "$@"
}

lint '\.c$' clang_tidy
lint '\.c$' cppcheck --quiet --enable=warning,portability --inline-suppr --error-exitcode=1 \
	-j "$(nproc)" -Isrc -DPG_VERSION_NUM=150000
lint '\.[ch]$' test/checks/indent.sh --check --diff
lint '\.sh$|^\.ci/run$' shellcheck -x -P SCRIPTDIR -s bash -S warning
lint '\.p[lm]$' perlcritic --quiet -5
lint '\.py$' flake8 --select=F,E9
lint '^(?!test/).*\.py$' mypy --strict --ignore-missing-imports --no-error-summary \
	--cache-dir="$BUILD/mypy"
lint '^clients/(?!examples/)[^/]+/.*\.(tsx?|[cm]?js)$' node_packages
lint '^(test|clients/examples)/.*\.[cm]?js$' test_javascript
lint '\.([ch]|sh|p[lmy]|tsx?)$' line_length

[ $status -ne 0 ] || echo "ok lint"
exit $status
