"""Finds the first wrong answer of a history."""
import re
from typing import NamedTuple, Optional

from allowed import RULES, Difference
from plan import History, Plan
from session import Answer

# Internal errors, and those of a step that the generator has written wrongly.
NEVER = re.compile('XX|crash|hang|42(501|601|702|703|725|804|846|883|P01)|22P02')


class Finding(NamedTuple):
    at: int     # index of the step
    what: str   # findings with the same text probably have one cause


class Verdict(NamedTuple):
    finding: Optional[Finding]
    compared: int       # answers
    rules: set[str]     # that have allowed a difference


def broken_promise(steps: History, answers: list[Answer]) -> Optional[Finding]:
    """The checks that need no twin."""
    for i, (step, answer) in enumerate(zip(steps, answers)):
        if NEVER.match(answer.error):
            return Finding(i, f'error {answer.error}')
        if step.call == 'wrong' and answer.rows:
            return Finding(i, 'inconsistent')
        if step.call == 'rehearsal' and answer.rows and answer.rows[0][-1] == 't':
            return Finding(i, 'ACKED removes a job')
        if step.call == 'added' and lacks_job(steps[:i], answers, answer):
            return Finding(i, 'job lost')
    return None


def lacks_job(steps: History, answers: list[Answer], added: Answer) -> bool:
    """Every group must have delivered or cancelled each committed job, or still list it."""
    def groups(call: str) -> set[str]:
        return {s.group for s, a in zip(steps, answers) if s.call == call and not a.error}

    for group in groups('set up') & groups('unfinished'):
        rows = [a.rows for s, a in zip(steps, answers) if s.group in (group, '*')]
        if not {row[0] for row in added.rows} <= set(re.findall(r'\d{13}-\d+', repr(rows))):
            return True
    return False


def differing_columns(a: Answer, b: Answer) -> set[str]:
    if a.error != b.error or len(a.rows) != len(b.rows):
        return {'error' if a.error != b.error else 'rows'}
    return {column for x, y in zip(a.rows, b.rows)
            for column, u, v in zip(a.columns, x, y) if u != v} or {'messages'}


def judge(twin: str, plan: Plan, steps: History, expected: list[Answer],
          got: list[Answer]) -> Verdict:
    broken = broken_promise(steps, got) or broken_promise(steps, expected)
    compared, rules = 0, set[str]()
    for i, (a, b) in enumerate(zip(expected, got[:broken.at] if broken else got)):
        if a == b:
            compared += 1
            continue
        columns = differing_columns(a, b)
        difference = Difference(twin, plan, steps[:i + 1], expected[:i + 1], b, columns)
        name = next((name for name, rule in RULES.items() if rule.applies(difference)), None)
        if name is None:
            what = f'{steps[i].call}: {", ".join(sorted(columns))}'
            return Verdict(Finding(i, what), compared, rules)
        rules.add(name)
        if RULES[name].lasting and steps[i].call != 'rehearsal':
            break
    return Verdict(broken, compared, rules)
