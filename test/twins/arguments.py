"""Random arguments for the calls of one history.

No argument depends on an earlier answer: ids are guessed, or found by a subquery.  So any subset of
a history is a history too.
"""
import random
from typing import TypeVar

from plan import START_MS

T = TypeVar('T')

# For each field: a common value, and the spellings of a rare one that SEARCHES in calls.py ask for.
UUID = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
SPELLINGS = {'d': ('7', ['42', '042', '+42', '4.2e1']),
             'x': ('0.5', ['41.5', 'NaN', 'Infinity', '-Infinity', '415e-1']),
             'p': ('7.25', ['42.00', '41.996', '42.004', '4.2e1', 'NaN']),
             'u': (UUID.replace('a', 'b'), [UUID, UUID.upper(), f'{{{UUID}}}']),
             'j': ('["b"]', ['["a"]', r'["\u0061"]'])}


def spelled_fields(n: str) -> str:
    """Arguments of fields() that give every seventh entry the rare values."""
    arguments = ", 'p', 42"     # the later field of this name counts
    for name, (common, rare) in SPELLINGS.items():
        cases = ' '.join(f"WHEN {7 * i} THEN '{value}'" for i, value in enumerate(rare))
        arguments += f", '{name}', CASE {n} % {7 * len(rare)} {cases} ELSE '{common}' END"
    return arguments


class Arguments:
    def __init__(self, seed: str, narrow: bool = False) -> None:
        self.rng = random.Random(seed)
        self.narrow = narrow            # see history.py
        self.safe = not narrow and self.maybe()     # no call may remove or skip an unfinished job
        self.scale = 1 if narrow else self.rng.choices([1, 20, 150], [93, 6, 1])[0]
        self.ids_from = self.rng.sample(['known', 'pending', 'jobs', 'entries'],
                                        self.rng.randint(1, 4))
        if narrow:
            self.ids_from = ['known', 'entries', 'entries']
        self.landmarks = 0.7 if narrow else self.pick(0, 0.3)
        self.now = START_MS
        self.known = [(START_MS - 1, 0)]    # the ids that entries have probably got
        self.serial = 0
        self.group = 'g'                # of the current call
        self.accounts = ''              # its Step.group

    def pick(self, *choices: T) -> T:
        return self.rng.choice(choices)

    def maybe(self, probability: float = 0.5) -> bool:
        return self.rng.random() < probability

    def count(self) -> int:
        return self.pick(1, 1, 2, 3, 5, 9) * self.pick(1, self.scale)

    def options(self, probability: float = 0.25, /, **choices: object) -> str:
        return ''.join(f', {name} => {value}' for name, value in choices.items()
                       if self.maybe(probability))

    def queue(self) -> str:
        return f"'@', '{self.group}'"

    def worker(self) -> str:
        self.accounts = self.group
        return f"{self.queue()}, '{self.pick('w', 'w', 'v')}'"

    def next_id(self, explicit: bool = False) -> str:
        """The id that the next entry probably gets."""
        ms, seq = self.known[-1]
        if explicit:
            self.known.append((max(ms, self.now) + self.pick(1, 1, 2), self.pick(0, 0, 5)))
        else:
            self.known.append((ms, seq + 1) if ms >= self.now else (self.now, 0))
        return "'%d-%d'" % self.known[-1]

    def recent(self) -> tuple[int, int]:
        return self.rng.choice(self.known[-self.pick(3, 10, len(self.known)):])

    def id(self) -> str:
        ms, seq = self.recent()
        return f"'{ms}-{seq + self.maybe(0.1)}'"

    def time(self) -> str:
        return f"to_timestamp({self.recent()[0]} / 1000.0)"

    def position(self) -> str:
        """An id, a time, or one of the ids that the stream itself records."""
        if self.maybe(self.landmarks):
            name = self.pick(*['max-deleted-entry-id'] * 4, 'last-generated-id',
                             'recorded-first-entry-id')
            return f"(xinfo_stream('@')->>'{name}')::streamid"
        return self.time() if self.maybe(0.15) else self.id()

    def bounds(self) -> tuple[str, str]:
        return (self.pick("'-'", self.position(), f"'(' || {self.id()}"),
                self.pick("'+'", self.position()))

    def with_ids(self, expression: str, preferred: str = '') -> str:
        """A query that passes some `ids` to the function in `expression`."""
        source = self.pick(*self.ids_from, *[preferred] * 4 * bool(preferred))
        if source == 'known':
            listed = ', '.join(self.id() for _ in range(self.pick(1, 1, 2, 4)))
            ids = f'ARRAY[{listed}]::streamid[]'
        else:
            rows = {'pending': f'xpending({self.queue()})', 'entries': "xrange('@')",
                    'jobs': f'xjobs({self.queue()})',
                    'dead': f"xjobs({self.queue()}, 'dead')"}[source]
            ids = (f"ARRAY(SELECT id FROM {rows} ORDER BY id{self.pick('', ' DESC')} "
                   f'OFFSET {self.pick(0, 0, 0, 1, 3)} LIMIT {self.count()})')
        return f'SELECT * FROM (SELECT {ids} AS ids OFFSET 0) i, {expression} r'

    def fields(self, n: str = '', pad: int = 0) -> str:
        self.serial += 1
        n = n or str(self.serial)
        padding = f", 'pad', repeat(repeat('x', 100), {pad // 100 + 1})" if pad else ''
        key = f"CASE {n} % 5 WHEN 0 THEN 'not k' ELSE 'k' END, {n} * {self.pick(1, 2, 3)} % 3"
        return f"fields('n', {n}, {key}{spelled_fields(n)}{padding})"

    def refs(self) -> str:
        return "'ACKED'" if self.safe else self.pick("'ACKED'", "'DELREF'", "'KEEPREF'", 'NULL')

    def limit(self) -> str:
        maxlen = self.pick(0, self.count(), f"greatest(0, xlen('@') - {self.count()})")
        bound = f'maxlen => {maxlen}' if self.maybe(0.35) else f'minid => {self.position()}'
        return f'{bound}, refs => {self.refs()}'

    def claim(self) -> str:
        return self.options(0.15, claim=self.pick("'0'", "'5 s'"))
