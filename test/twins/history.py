"""Arranges random calls into a history.  Nothing here talks to a server.

A rare state needs some calls to be absent, so each history has only a few calls, and each epoch
only some kinds of those (swarm testing).  Above all, looking heals: a view counts an uncounted lag,
and a delivery closes empty gaps.  Do not add a check after every step.
"""
import re

from allowed import FORGETTABLE
from arguments import Arguments
from calls import CALLS, ENTRY
from plan import History, Pause, Plan, Step
from promises import promise_steps
from scans import scan_steps

KINDS = sorted({call.kind for call in CALLS.values()} - {'erase'})
CHANGES = [kind for kind in KINDS if kind != 'look']

# A narrow history is short, and has only these kinds besides appends: a log that is edited, a
# backlog that an operator tends, or a log that is replayed.
NARROW = [['delete'], ['delete'], ['delete', 'repair'], ['move', 'trim']]

# The calls that enforce a retention policy, which they do inexactly.
TRIMMING = 'xadd|INSERT|keep_limits|xreplace|xredrive|xreplay|xrun'

MISCOUNTED = "SELECT xlen('@'), count(*) FROM xrange('@') HAVING count(fields->>'n') <> xlen('@')"


def make_history(seed: int, number: int, plan: Plan) -> History:
    narrow = number % 2 == 1
    draft = Draft(Arguments(f'{seed} {number}', narrow), durable=number % 3 == 0)
    draft.set_up()
    draft.work()
    for pause in plan:
        draft.pause(pause)
        if pause.erasing:
            draft.erase()
        else:
            draft.work()
    draft.wind_up()
    steps = draft.steps + scan_steps(f'{seed} {number}', plan)
    if number % 5 == 0:
        steps += promise_steps(f'{seed} {number}', plan)
    return sorted(steps, key=lambda step: step.epoch)


class Draft:
    def __init__(self, a: Arguments, durable: bool) -> None:
        self.a = a
        self.durable = durable              # it does nothing that a restart may forget
        self.restarted = False
        self.steps: History = []
        self.epoch = 0
        self.open: set[str] = set()         # sessions
        self.prepared: set[str] = set()
        self.policy = False

        # The history's habits.
        self.groups = a.pick('g', 'g', 'gh')
        self.length = 1 if a.narrow else a.pick(1, 2, 2, 4, 8)     # of an average epoch
        self.monotony = 0.7 if a.narrow else 0.2    # the share of epochs with one kind of call
        self.watched = 0 if a.narrow else a.pick(0, 0.1, 0.3)
        self.overlaps = 0 if a.narrow or durable else a.pick(0, 0.1, 0.25)
        self.straddles = 0.35 if a.narrow else a.pick(0, 0, 0.3)
        self.overtakes = 0 if durable else a.pick(0, 0.05, 0.15)
        self.rehearsals = a.pick(0, 0.15, 0.3)
        self.compactions = a.pick(0, 0, 0, 0.02)
        self.endings = ['COMMIT', 'COMMIT'] + a.rng.sample(
            ['ROLLBACK', 'ROLLBACK', 'SAVEPOINT s', 'SAVEPOINT s', 'PREPARE'], a.rng.randint(0, 4))
        self.endings += ['ROLLBACK TO s'] * self.endings.count('SAVEPOINT s')
        self.weights = self.choose_calls()
        self.retries_batches = not a.narrow and a.maybe(0.4)    # after each restart
        self.looks_back = a.pick(0, 0.2, 0.5)       # under an old snapshot, after each call

    def choose_calls(self) -> dict[str, float]:
        a = self.a
        if a.narrow:
            kinds = a.pick(*NARROW)
            return {name: call.weight for name, call in CALLS.items()
                    if call.kind in kinds} | {'xadd': 1, 'xadd_several': 6}
        kinds = ['append', *a.rng.sample(KINDS, a.pick(4, 7, len(KINDS)))]
        share = a.pick(0.3, 0.5, 0.8)
        weights = {name: call.weight * a.pick(0.3, 1, 1, 3) for name, call in CALLS.items()
                   if call.kind in kinds and not (a.safe and call.lossy) and a.maybe(share)}
        if 'deliver' in kinds or 'settle' in kinds:
            weights[a.pick('xreadgroup', 'xconsume', 'xtake')] = 8
        return weights | {'xadd': 8, 'xadd_several': 4}

    def choose(self, kinds: list[str], default: str = 'xadd') -> str:
        names = [name for name in self.weights if CALLS[name].kind in kinds]
        return self.a.rng.choices(names, [self.weights[n] for n in names])[0] if names else default

    def add(self, session: str, call: str, sql: str, group: str = '') -> None:
        self.steps.append(Step(self.epoch, session, call, sql, group))

    def write(self, name: str) -> tuple[str, str]:
        """Returns a call's name and SQL.  A durable history may have to append instead."""
        for _ in range(10):
            self.a.accounts = ''
            sql = CALLS[name].write(self.a)
            if not (self.durable and re.search(FORGETTABLE, sql)):
                return name, sql
        return self.write('xadd')

    def call(self, session: str, name: str) -> None:
        """An inexact trim is followed by the length, so that only that step may differ."""
        # Beside other transactions a large one often fails, which ends the comparison.
        if name == 'bulk' and (self.open | self.prepared) - {'d', 'o'} and self.a.maybe(0.85):
            name = 'xadd_several'
        name, sql = self.write(name)
        self.add(session, name, sql, self.a.accounts)
        self.policy |= name == 'stream_option' and '"max' in sql
        if name in ('xadd_trimming', 'xtrim_approx') or self.policy and re.search(TRIMMING, sql):
            self.add(session, 'length', "SELECT xlen('@')")

    # --- epochs ---

    def set_up(self) -> None:
        a = self.a
        node = a.pick(1, 2, 3, 5, 10, 100) if a.scale == 1 else a.pick(7, 100)
        refs = ', "refs": "ACKED"' * (a.safe or a.maybe(0.3))
        self.add('-', 'set up', f"""SELECT xdeclare('@', '{{"node_max_entries": {node}{refs}}}'),
            xdeclare('@-dead', '{{"node_max_entries": 2}}')""")
        if a.maybe(0.7):
            self.call('-', 'xadd_several')
        for a.group in self.groups:
            declare = 'xgroup_declare' if self.durable else a.pick('xgroup_declare', 'xqueue')
            self.add('-', 'set up', f'SELECT {declare}({a.queue()})', a.group)
            for _ in range(a.pick(0, 1, 2, 4)):
                self.call('-', 'group_option')
        for _ in range(0 if a.narrow else a.pick(0, 1, 2)):
            self.call('-', 'stream_option')
        if not a.narrow and not self.durable and a.maybe():
            self.watch_dead_letters()
        if self.retries_batches:
            self.call('-', 'keyed_batch')
            self.call('-', 'keyed_batch')

    def watch_dead_letters(self) -> None:
        """A dead-letter queue that xqueue creates has the default maxage until its first letter."""
        a = self.a
        self.add('-', 'set up', f'SELECT xqueue({a.queue()})', a.group)
        self.add('-', 'set up', "SELECT xdrop('@-dead')")
        self.add('-', 'set up', "SELECT xqueue('@-dead', 'alerts')")
        self.call('-', 'xadd')
        self.add('-', 'read_and_fail', f"SELECT id, xnack({a.queue()}, 'FATAL', id) "
                 f'FROM xreadgroup({a.worker()}, count => 1)', a.group)
        self.add('-', 'xreclaim', f'SELECT * FROM xreclaim({a.queue()})')

    def work(self) -> None:
        a = self.a
        absent = a.pick('', 'deliver', 'append')
        kinds = [kind for kind in KINDS if kind != absent]
        if a.maybe(self.monotony):
            kinds = [CALLS[self.choose(kinds)].kind]
        for _ in range(a.rng.randint(a.narrow, 2 * self.length)):
            session, a.group = a.pick('a', 'b', 'c'), a.pick(*self.groups)
            if a.maybe(self.overlaps):
                self.control(session)
            elif a.maybe(self.overtakes):
                self.overtake()
            elif a.maybe(self.rehearsals):
                self.rehearse()
            elif a.maybe(self.compactions):
                self.compact()
            else:
                self.call(session, self.choose(kinds))
            if a.maybe(self.looks_back):
                self.look_back()
        if a.maybe(self.straddles):
            self.straddle()

    def erase(self) -> None:
        if not self.a.safe and self.a.maybe(0.25):
            self.call('-', 'erase')

    def pause(self, pause: Pause) -> None:
        self.epoch += 1
        self.a.now += 1000 * pause.seconds
        if pause.restart:
            self.open.clear()
        if pause.restart == 'quiet':
            self.prepared.clear()
        if self.policy:
            self.add('-', 'length', "SELECT xlen('@')")     # delayed entries were appended
        self.commit('e')
        if pause.restart and not self.restarted or \
                self.a.maybe(0.3 + self.watched if pause.restart else self.watched):
            self.look_at_stored()
        if pause.restart and self.retries_batches:
            self.call('-', 'keyed_batch')
        self.restarted |= bool(pause.restart)

    def wind_up(self) -> None:
        a = self.a
        for session in sorted(self.open | self.prepared):
            self.commit(session)
        self.look_at_stored()
        self.add('-', 'wrong', "SELECT * FROM xcheck('@') UNION ALL SELECT * FROM xcheck('@-dead')")
        for a.group in self.groups:
            self.add('-', 'unfinished', f'SELECT state, {ENTRY}, deliveries, consumer, due, error '
                     f'FROM xjobs({a.queue()}) ORDER BY 1, 2, 3', a.group)
            self.add('-', 'drain', f'SELECT {ENTRY}, deliveries FROM xconsume({a.worker()}, 0)',
                     a.group)
        self.add('-', 'dead letters', "SELECT id, fields::jsonb - 'pad' - 'dead-origin' AS letter "
                 "FROM xrange('@-dead')")
        self.add('-', 'wrong', MISCOUNTED)
        if a.safe:
            self.add('-', 'added', "SELECT id FROM added WHERE name = '@' ORDER BY 1")

    # --- transactions ---

    def begin(self, session: str) -> None:
        self.open.add(session)
        level = ' ISOLATION LEVEL REPEATABLE READ' * self.a.maybe(0.1)
        self.add(session, 'control', f'BEGIN{level}')

    def prepare(self, session: str) -> None:
        self.open.remove(session)
        self.prepared.add(session)
        self.add(session, 'control', f"PREPARE TRANSACTION '@{session}'")

    def end(self, session: str, how: str) -> None:
        self.add(session, 'control', how + f" PREPARED '@{session}'" * (session in self.prepared))
        self.open.discard(session)
        self.prepared.discard(session)

    def commit(self, session: str) -> None:
        if session in self.open | self.prepared:
            self.end(session, 'COMMIT')

    def control(self, session: str) -> None:
        ending = self.a.pick(*self.endings)
        if session in self.prepared:
            self.end(session, self.a.pick('COMMIT', 'COMMIT', 'ROLLBACK'))
        elif session not in self.open:
            self.begin(session)
        elif ending == 'PREPARE':
            self.prepare(session)
        elif ending in ('COMMIT', 'ROLLBACK'):
            self.end(session, ending)
        else:
            self.add(session, 'control', ending)

    def overtake(self) -> None:
        """One session makes a call, and another commits its own before the first has ended."""
        a = self.a
        self.begin('d')
        self.call('d', a.pick('xadd', 'bulk', 'xconsume', self.choose(CHANGES)))
        self.call('-', a.pick('xadd', self.choose(CHANGES)))
        self.call('-', self.choose(a.pick(['deliver'], ['move', 'repair']), 'xconsume'))
        self.end('d', a.pick('COMMIT', 'COMMIT', 'ROLLBACK'))

    def straddle(self) -> None:
        """A change is decided before a pause, and applied after it.  Most are trims."""
        a = self.a
        name = self.choose(['trim'] if a.narrow or self.durable or a.maybe() else CHANGES, 'xtrim')
        self.begin('e')
        self.call('e', name)
        if name != 'enforce' and CALLS[name].kind not in ('manage', 'move') and a.maybe(0.6):
            self.prepare('e')
        if a.maybe(0.7):
            self.call('-', self.choose(['append']))

    # --- steps that change no answer ---

    def rehearse(self) -> None:
        """What would a removal take now?  It is rolled back, so a rare state meets many calls."""
        _, sql = self.write(self.a.pick('xtrim', 'enforce', 'xdelex'))
        lags = "(SELECT array_agg(lag)::text FROM xinfo_groups('@'))"
        self.add('-', 'rehearsal', f"BEGIN; SELECT set_config('my.lags', {lags}, true); {sql}; "
                 f"SELECT xlen('@'), lags, {'ACKED' in sql} AND lags <> current_setting('my.lags') "
                 f'AS lost FROM {lags} l(lags)')

    def look_back(self) -> None:
        """One session keeps its snapshot across calls and pauses, and only reads."""
        a = self.a
        if 'o' not in self.open:
            self.open.add('o')
            self.add('o', 'control', 'BEGIN ISOLATION LEVEL REPEATABLE READ; '
                     "SELECT FROM set_config('my.contents', contents('@'), true); SAVEPOINT s")
            return
        self.call('o', a.pick('xrange', 'xcount', 'table', self.choose(['look'], 'xrange')))
        self.add('o', 'wrong', MISCOUNTED)
        self.add('o', 'wrong', "SELECT * FROM changed('@')")
        if a.maybe(0.15):
            self.commit('o')

    def compact(self) -> None:
        """Only twins with checkpoints run this step.  Most of its compactions fail halfway."""
        point = self.a.pick('compact-steps', 'error:fold-copied', 'error:fold-written')
        self.add('-', 'compact', f"SET stream.test_point = '{point}'; CALL compact('@')")

    def look_at_stored(self) -> None:
        """What no restart may change."""
        self.add('-', 'stored', 'SELECT grp, lag, pending, released, consumers, last_delivered_id, '
                 'entries_read, delivered, acked, dead, parked, missed FROM groups '
                 "WHERE stream = '@' ORDER BY 1")
        self.add('-', 'stored', 'SELECT length, first_id, last_id, max_deleted_id, entries_added, '
                 "maxage FROM streams WHERE stream IN ('@', '@-dead') ORDER BY stream")
        self.add('-', 'stored', "SELECT string_agg(id || ' ' || hashtext(fields::text), ', ') "
                 "AS entries FROM xrange('@')")
        for self.a.group in self.groups:
            self.add('-', 'stored', f'SELECT * FROM xpending({self.a.queue()})')
