"""What a job's handles have run in savepoints, so that a rollback undoes nobody else's writes."""

import itertools
import re
from dataclasses import dataclass
from typing import Any

UNKNOWN = "?"       # the text of a statement that does not pass through execute()
NESTED = "stream_nested_"       # begins the name of a savepoint that stands for a transaction

# The keywords of a statement that can write only through a function.
READ = re.compile(r"[\s(]*((SELECT|WITH|SHOW|TABLE|VALUES)\b[^;]*)?[\s;]*", re.I)
WRITE = re.compile(r"\b(INSERT|(?<!FOR )(?<!KEY )UPDATE|DELETE|MERGE|INTO)\b", re.I)
QUOTED = re.compile(r"""--.*|/\*[\s\S]*?\*/|\bE'(\\.|[^'])*'|'[^']*'|"[^"]*"|"""
                    r"(\$\w*\$)[\s\S]*?\2", re.I)
CALL = re.compile(r'([\w$]+)"?\s*\(')
WRITING_FUNCTION = """SELECT FROM pg_catalog.pg_proc WHERE lower(proname) = ANY ('{{{}}}')
    AND provolatile = 'v' AND (proparallel = 'u' OR proname = 'pg_notify')"""


@dataclass(eq=False)
class Step:
    handle: Any
    sql: str = ""
    savepoint: str = ""     # it has set this savepoint, which still exists


class History(list[Step]):
    """The steps since the first savepoint, unless they have been rolled back."""

    def find(self, savepoint: str) -> Step | None:
        return next((step for step in reversed(self) if step.savepoint == savepoint), None)

    def since(self, start: Step) -> list[Step]:
        return list(itertools.takewhile(lambda step: step is not start, reversed(self)))

    def release(self, start: Step) -> None:
        for step in start, *self.since(start):
            step.savepoint = ""
        if not any(step.savepoint for step in self):
            self.clear()

    def undo(self, start: Step, handle: Any) -> list[Step]:
        """Returns the steps that were not the handle's to undo.

        job.db, the handle with autocommit, is the connection that an ORM borrows.  So its
        savepoints cover the ORM's statements, and the ORM's savepoints cover its own.
        """
        undone = self.since(start)
        del self[len(self) - len(undone):]
        covers = start.handle is handle and not start.savepoint.startswith(NESTED)
        return [step for step in undone if step.handle is not handle and (
            step is step.handle._nested
            or not (covers and (handle._autocommit or step.handle._autocommit)))]


def may_write(steps: list[Step], run: Any) -> Any:
    """A generator for psycopg's wait(), like run, which sends a command."""
    texts = {step.sql for step in steps}
    if any(not READ.fullmatch(bare := QUOTED.sub(" ", text)) or WRITE.search(bare)
           for text in texts):
        return True
    if not (calls := {f'"{name}"' for text in texts for name in CALL.findall(text.lower())}):
        return False
    result = yield from run(WRITING_FUNCTION.format(",".join(calls)))
    return result is None or result.ntuples > 0     # a pipeline has no result yet
