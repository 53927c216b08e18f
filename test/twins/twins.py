#!/usr/bin/python3
"""Where an entry is stored changes no answer: runs random histories on twins, and compares them.

Each seed is a batch of histories; plan.py has the terms, and twin.py the twins.  The servers are
created in $TMPDIR.  Not covered: races within a statement or a checkpoint, background workers,
blocking reads, cursors across pauses, followers and the Redis port.
"""
import argparse
import os
import signal
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Iterator

from allowed import RULES, unstated_rules
from disturbances import disturbance_problems
from history import make_history
from judge import Finding, judge
from plan import BATCH, History, Plan, make_plan
from report import show
from routines import coverage_problems
from server import Lab
from session import Answer, ServerError
from shrink import Shrinker
from twin import TWINS, run_twin

COMPARED_MIN = 0.9
EXTRA_BATCHES = 5   # a small sample can fall below that by chance, so it grows before it fails


class Search:
    def __init__(self, lab: Lab, options: argparse.Namespace) -> None:
        self.lab, self.options = lab, options
        self.histories = self.answers = self.compared = self.findings = 0
        self.rules: Counter[str] = Counter()

    def batch(self, seed: int) -> str:
        """The options that repeat a finding.  Its own history is not always enough.

        Histories share backends, and so their row caches, which another history's xcheck empties.
        """
        numbers = self.options.history
        chosen = '' if numbers == range(BATCH) else f' --history {" ".join(map(str, numbers))}'
        return f'--seed {seed}{chosen}'

    def run_batch(self, seed: int) -> None:
        plan = make_plan(seed)
        histories = [make_history(seed, number, plan) for number in self.options.history]
        runs: dict[str, list[list[Answer]]] = {}
        for twin in self.options.twins:
            other = TWINS[twin].equals
            expected = runs[other] = runs.get(other) or run_twin(self.lab, other, plan, histories)
            got = runs[twin] = run_twin(self.lab, twin, plan, histories)
            for number, steps, a, b in zip(self.options.history, histories, expected, got):
                finding, compared, rules = judge(twin, plan, steps, a, b)
                self.answers += len(steps)
                self.compared += compared
                self.rules.update(rules)
                if finding:
                    self.findings += 1
                    print(f'{self.batch(seed)} --twins {twin}: history {number}: {finding.what}')
                    show(twin, plan, [steps[finding.at]], a[finding.at:], b[finding.at:])
                    if self.options.shrink:
                        self.shrink(twin, plan, steps, finding)
        self.histories += len(histories)

    def shrink(self, twin: str, plan: Plan, steps: History, finding: Finding) -> None:
        shrunk = Shrinker(self.lab, twin, finding, self.options.shrink).shrink(plan, steps)
        print('shrunk to:' if shrunk else 'not repeated without the other histories')
        if shrunk:
            plan, steps = shrunk
            show(twin, plan, steps, *(run_twin(self.lab, name, plan, [steps])[0]
                                      for name in (TWINS[twin].equals, twin)))

    def share(self) -> float:
        return self.compared / max(1, self.answers)

    def seeds(self) -> Iterator[int]:
        options = self.options
        for i in range(options.batches + EXTRA_BATCHES * (len(options.history) > 1)):
            if self.findings and not options.keep_going or \
                    i >= options.batches and (self.findings or self.share() >= COMPARED_MIN):
                return
            yield options.seed + i

    def run(self) -> bool:
        """Prints the totals of the finished batches, even if it is interrupted."""
        try:
            for seed in self.seeds():
                try:
                    self.run_batch(seed)
                except ServerError as error:
                    self.findings += 1
                    log = self.lab.log.read_text(errors='replace').splitlines()
                    print(f'{self.batch(seed)}: {error}', *log[-10:], sep='\n  ')
        finally:
            print('allowed:', ', '.join(f'{name} {self.rules[name]}' for name in RULES))
            print(f'{self.findings} findings in {self.histories} histories; compared '
                  f'{self.share():.1%} of {self.answers} answers ({COMPARED_MIN:.0%} required)')
        return self.findings == 0 and self.share() >= COMPARED_MIN


def check_lists(lab: Lab) -> bool:
    problems = coverage_problems(lab) + disturbance_problems(lab)
    problems += [f'the manual does not state {name} of allowed.py' for name in unstated_rules()]
    print(*problems, f'{len(RULES)} differences are allowed', sep='\n')
    return not problems


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add('--bindir', type=Path, required=True, help='of a server that has the extension')
    add('--seed', type=int, default=1, help='of the first batch')
    add('--batches', type=int, default=1, help=f'of {BATCH} histories, each with the next seed')
    add('--twins', nargs='+', choices=TWINS, default=list(TWINS)[1:],
        help='"plain" checks that the test itself is deterministic')
    add('--history', type=int, nargs='+', default=range(BATCH), help='only these of each batch')
    add('--shrink', type=float, metavar='SECONDS', help='shrink each finding for about this long')
    add('--keep-going', action='store_true', help='after a batch with a finding')
    add('--check-lists', action='store_true', help='only check the test itself')
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    for name in [name for name in os.environ if name.startswith('PG')]:
        del os.environ[name]    # it could point to another server
    os.umask(0o022)             # under root, the server's user reads the clock
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    with tempfile.TemporaryDirectory(prefix='twins') as folder:
        lab = Lab(options.bindir.resolve(), Path(folder))
        passed = check_lists(lab) if options.check_lists else Search(lab, options).run()
    return 0 if passed else 1


if __name__ == '__main__':
    sys.exit(main())
