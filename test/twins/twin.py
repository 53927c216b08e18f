"""Runs a batch of histories on one twin, a statement at a time, and disturbs it in the pauses."""
import re
from typing import NamedTuple, Optional

from plan import SPILLED_MEMORY, START_MS, History, Pause, Plan, Step
from server import Lab, Server
from session import Answer, ServerError, Session


class Kind(NamedTuple):
    equals: str
    checkpoints: bool = True    # and evictions, compactions and, unless spilled, cached columns
    restarts: bool = False


# A restart forgets some things by design.  So twins that restart are compared with one that
# restarts at the same points, but replays everything from the journal.
TWINS = {
    'plain': Kind('plain', checkpoints=False),
    'evicted': Kind('plain'),
    'spilled': Kind('plain'),                       # bulk appends are large transactions
    'replayed': Kind('plain', checkpoints=False, restarts=True),
    'reloaded': Kind('replayed', restarts=True),
    'restored': Kind('replayed', restarts=True),    # by pg_dump
    'promoted': Kind('replayed', restarts=True),    # its standby also answers reads
}

# The ballast fills the spilled twin's memory, in a stream of its own.
BALLAST = """SELECT count(xadd('@-%s', f)) FROM generate_series(1, 188),
    (SELECT fields('v', repeat(repeat('x', 600), 100)) AS f OFFSET 0) f; """


def run_twin(lab: Lab, name: str, plan: Plan, histories: list[History]) -> list[list[Answer]]:
    """Returns each history's answers.  They end early if the server crashes or hangs."""
    twin = Twin(lab, name)
    try:
        answers = twin.run(plan, histories)
    finally:
        twin.stop()
    if warning := re.search('^XX... WARNING.*', lab.log.read_text(errors='replace'), re.M):
        raise ServerError(warning[0])
    return answers


class Twin:
    def __init__(self, lab: Lab, name: str) -> None:
        self.lab, self.name, self.kind = lab, name, TWINS[name]
        self.server = lab.new_server(SPILLED_MEMORY) if name == 'spilled' else \
            lab.new_server(cached=self.kind.checkpoints)
        self.standby: Optional[Server] = None
        self.now = START_MS

        # Only an open transaction has a connection to itself.
        self.open: dict[tuple[str, str], Session] = {}
        self.idle: list[Session] = []

    def stop(self) -> None:
        if self.standby:
            self.standby.stop()
        self.server.stop()

    def run(self, plan: Plan, histories: list[History]) -> list[list[Answer]]:
        answers: list[list[Answer]] = [[] for _ in histories]
        for epoch in range(len(plan) + 1):
            if epoch > 0:
                self.pause(plan[epoch - 1], epoch)
            restarts = any(pause.restart for pause in plan[epoch:])
            if self.name == 'promoted' and restarts and not self.standby:
                self.standby = self.server.new_standby()
            for i, history in enumerate(histories):
                for step in (step for step in history if step.epoch == epoch):
                    answers[i].append(self.execute(f's{i}', step))
                    if answers[i][-1].error in ('crash', 'hang'):
                        return answers
        return answers

    # --- steps ---

    def execute(self, role: str, step: Step) -> Answer:
        ballast = BALLAST % step.session if (self.name, step.call) == ('spilled', 'bulk') else ''
        sql = re.sub('@(?!>)', role, ballast + step.sql)
        if step.call == 'compact':
            return self.compact(sql) if self.kind.checkpoints else Answer()
        answer = self.ask(role, step.session, sql)

        # The primary is asked too, because looking changes it.  A standby knows no attempts.
        if self.standby and step.call == 'stored' and 'xpending' not in sql and \
                not any(owner == role for owner, _ in self.open):
            self.standby.catch_up(self.server)
            answer = self.standby.admin.ask(f'SET LOCAL ROLE {role}; {sql}')
        return answer

    def ask(self, role: str, name: str, sql: str) -> Answer:
        """After an error, a transaction goes on from its savepoint if it has one."""
        session = self.open.pop((role, name), None) or \
            (self.idle.pop() if self.idle else Session(self.server.conninfo())).become(role)
        answer = session.ask(sql)
        if answer.error in ('crash', 'hang'):
            return answer
        if name == '-' and not session.is_idle() or \
                session.has_failed() and session.ask('ROLLBACK TO s').error:
            session.must('ROLLBACK')
        if session.is_idle():
            self.idle.append(session)
        else:
            self.open[role, name] = session
        return answer

    def compact(self, sql: str) -> Answer:
        """It may fail at its test point, or give up waiting for open transactions."""
        setting, call = sql.split('; ')
        self.server.admin.must(f'SET lock_timeout = 1; {setting}')
        answer = self.server.admin.ask(call)
        if answer.error not in ('crash', 'hang'):
            self.server.admin.must('RESET ALL')
        return Answer() if answer.error in ('', 'P0001', '55P03') else answer

    # --- pauses ---

    def pause(self, pause: Pause, epoch: int) -> None:
        if self.kind.checkpoints and pause.checkpoint:
            self.server.admin.must(f"SET stream.test_point = '{pause.checkpoint}'")
            self.server.admin.must('CALL fold()')
        if pause.restart:
            self.end_transactions(prepared=pause.restart == 'quiet')
        if self.standby:
            self.standby.catch_up(self.server)
            self.standby.admin.must('SELECT count(*) FROM streams')     # applies the changes
        if pause.restart and self.kind.restarts:
            self.restart(pause.restart)

        # A sequence skips values in a crash.  The streams are loaded before the clock advances.
        self.server.admin.must(f"SELECT setval('delay_id', {epoch}0000), xexists('any')")
        self.now += 1000 * pause.seconds
        self.lab.set_clock(self.now)
        if (answer := self.ask('postgres', '-', 'SELECT add_due()')).error not in ('', '55P03'):
            raise ServerError(f'add_due: {answer}')

    def end_transactions(self, prepared: bool) -> None:
        for _, session in sorted(self.open.items()):
            session.must('ROLLBACK')
            self.idle.append(session)
        self.open.clear()
        if prepared:
            for gid in self.server.admin.must('SELECT gid FROM pg_prepared_xacts ORDER BY 1'):
                self.server.admin.must(f"COMMIT PREPARED '{gid}'")

    def restart(self, how: str) -> None:
        while self.idle:
            self.idle.pop().conn.close()
        if self.standby:
            self.server.stop()
            self.server, self.standby = self.standby, None
            self.server.promote()
        elif self.name == 'restored' and how == 'quiet':
            self.server.dump_and_restore()
        else:
            self.server.restart(crash=how == 'kill')
