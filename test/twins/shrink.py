"""Removes the steps and disturbances that a finding does not need."""
import time
from typing import Optional

from judge import Finding, judge
from plan import BATCH, History, Plan
from server import Lab
from twin import TWINS, run_twin


class Shrinker:
    def __init__(self, lab: Lab, twin: str, finding: Finding, seconds: float) -> None:
        self.lab, self.twin, self.finding = lab, twin, finding
        self.deadline = time.monotonic() + seconds

    def shrink(self, plan: Plan, steps: History) -> Optional[tuple[Plan, History]]:
        """Returns None if the finding needs the other histories, as it can through cached rows."""
        steps = steps[:self.finding.at + 1]
        if not self.failing(plan, [steps])[0]:
            return None
        size = len(steps) // 20 + 1
        while time.monotonic() < self.deadline:
            fewer = self.without_pieces(plan, steps, size)
            if size == 1 and fewer == steps:
                break
            steps, size = fewer, max(1, size // 3)
        return self.calmer(plan[:steps[-1].epoch], steps), steps

    def failing(self, plan: Plan, candidates: list[History]) -> list[History]:
        """Tries all in one batch, and returns each up to the finding, or empty if it has none."""
        if not candidates:
            return []
        plan = plan[:candidates[0][-1].epoch]
        expected = run_twin(self.lab, TWINS[self.twin].equals, plan, candidates)
        got = run_twin(self.lab, self.twin, plan, candidates)
        findings = [judge(self.twin, plan, *each).finding
                    for each in zip(candidates, expected, got)]
        return [steps[:found.at + 1] if found and found.what == self.finding.what else []
                for steps, found in zip(candidates, findings)]

    def without_pieces(self, plan: Plan, steps: History, size: int) -> History:
        """Finds the pieces that can each be left out, and then as many as possible together."""
        def without(pieces: list[range]) -> History:
            return [step for i, step in enumerate(steps) if not any(i in p for p in pieces)]

        last = len(steps) - 1
        pieces = [range(i, min(i + size, last)) for i in range(1, last, size)][:BATCH]
        results = self.failing(plan, [without([piece]) for piece in pieces])
        spare = [piece for piece, result in zip(pieces, results) if result]
        unions = [spare[:n + 1] for n in range(len(spare))]
        unions += [spare[n:] for n in range(1, len(spare))]
        results = self.failing(plan, [without(union) for union in unions[:BATCH]])
        return min(filter(None, results), key=len, default=steps)

    def calmer(self, plan: Plan, steps: History) -> Plan:
        for i, pause in enumerate(plan):
            simpler = plan[:i] + [pause._replace(checkpoint='', restart='')] + plan[i + 1:]
            if simpler != plan and time.monotonic() < self.deadline and \
                    self.failing(simpler, [steps])[0]:
                plan = simpler
        return plan
