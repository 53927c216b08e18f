#!/usr/bin/python3
"""Random outages of a group with order_key, which take more keys than model_scheduler.py has.

The seed chooses how the attempts fail, the group's fair_key, and the numbers of keys and jobs.
Each line of output is "passed" or "failed" and a name.
"""
import argparse
import collections
import json
import random
import time

import psycopg2

from scheduler_rules import BREAKER, Broken, require

RETRIES_PER_INTERVAL = 16
INTERVAL = 0.05     # the first backoff, in seconds
FAIR_KEYS = [{}, {'fair_key': 'k'}, {'fair_key': 't'}]
WAYS = ['xnack', 'rollback']
SETTINGS = '-c search_path=public,stream -c statement_timeout=120s -c synchronous_commit=off'


class Outage:
    """Job n has key n % keys, so the first `keys` jobs are the first of their keys."""

    def __init__(self, db: psycopg2.extensions.connection, seed: int) -> None:
        self.db, self.random, self.stream = db, random.Random(seed), f'outage:{seed}'
        self.way = WAYS[seed % len(WAYS)]
        self.fair_key = FAIR_KEYS[seed % len(FAIR_KEYS)]
        self.keys = self.random.randint(BREAKER + 100, BREAKER + 500)
        self.attempts: collections.Counter[int] = collections.Counter()
        self.finished: list[int] = []

    def call(self, sql: str, *args: object) -> list[tuple]:
        cursor = self.db.cursor()
        cursor.execute(sql, [self.stream, *args] if '%s' in sql else None)
        return cursor.fetchall() if cursor.description else []

    def declare(self, options: dict) -> None:
        self.call("SELECT xgroup_declare(%s, 'g', %s::jsonb)", json.dumps(options))

    def start(self, options: dict, jobs: int, first_ms: int = 0) -> None:
        self.call('SELECT xdrop(%s)')
        self.declare({'order_key': 'k'} | self.fair_key | options)
        self.call("SELECT count(xadd(%s, fields('k', n %% %s, 't', n %% 3, 'n', n), "
                  "%s + n || '-0')) FROM generate_series(1, %s) n", self.keys, first_ms, jobs)

    def work(self, fails: range | None, block: str | None = None, most: int = 300) -> list[int]:
        """One batch, whose jobs in `fails` fail.  Returns those that have used an attempt."""
        self.call('BEGIN')
        rows = self.call("SELECT id::text, (fields->>'n')::int, deliveries "
                         "FROM xreadgroup(%s, 'g', 'c', count => %s, block => %s::interval)",
                         self.random.choice([most // 3 + 1, most]), block)
        failed = [id for id, n, _ in rows if fails is not None and n in fails]
        if failed and self.way == 'rollback':
            self.call('ROLLBACK')
        else:
            self.call('COMMIT')
            self.call("SELECT xnack(%s, 'g', 'FAIL', %s::text[])", failed)
            self.call("SELECT xack(%s, 'g', %s::text[])",
                      [id for id, _, _ in rows if id not in failed])
            self.finished += [n for id, n, _ in rows if id not in failed]
        self.attempts.update({n: deliveries + 1 - self.attempts[n] for _, n, deliveries in rows})
        return [n for _, n, _ in rows]

    def shown(self, columns: str, view: str) -> list[tuple]:
        return self.call(f'SELECT {columns} FROM {view} WHERE stream = %s')

    def check_total_outage(self) -> None:
        """It costs each key one attempt, and then a few retries start in each interval, in turn."""
        jobs = self.keys * self.random.randint(2, 3)
        everything = range(jobs + 1)
        self.start({'backoff': [f'{INTERVAL}s', '1ms'], 'max_deliveries': 1000}, jobs)
        while ('circuit breaker',) not in self.shown('reason', 'stalled'):
            require(self.work(everything, '30s'), 'nothing starts, but the breaker is not open')
        began, before, retried = time.monotonic(), self.attempts.copy(), []
        while len(self.attempts) < self.keys or len(retried) < 4 * RETRIES_PER_INTERVAL:
            known = self.attempts.copy()
            got = self.work(everything, '30s')
            require(got and time.monotonic() < began + 100, 'a job or a retry does not start')
            retried += [n for n in got if self.attempts[n] > max(known[n], 1)]
        intervals = (time.monotonic() - began) / INTERVAL
        require(len(retried) <= RETRIES_PER_INTERVAL * (intervals + 2), 'too many retries start',
                len(retried), intervals)
        require(max(self.attempts) <= self.keys, 'a job overtakes a failed one')
        require(max((self.attempts - before).values()) <= 2 + len(retried) // BREAKER,
                'the retries do not take turns')
        while self.work(None, '30s' if len(self.finished) < jobs else None):
            pass
        require(sorted(self.finished) == list(range(1, jobs + 1)), 'jobs are lost or repeated')
        by_key = sorted(self.finished, key=lambda n: n % self.keys)
        require(by_key == sorted(by_key, key=lambda n: (n % self.keys, n)), 'jobs are reordered')

    def check_single_attempts(self) -> None:
        """A first attempt that is also the last counts as a retry."""
        self.start({'backoff': ['1h'], 'max_deliveries': 2}, 2 * self.keys)
        while self.work(range(2 * self.keys + 1)):
            pass
        self.declare({'max_deliveries': 1})
        self.call("SELECT count(xadd(%s, fields('k', 'new ' || n, 'n', n))) "
                  'FROM generate_series(1, 100) n')
        started = sum(len(self.work(range(2 * self.keys + 1))) for _ in range(60))
        require(started == RETRIES_PER_INTERVAL, 'last attempts are not held back', started)

    def check_health(self) -> None:
        """A few failing keys are a warning.  One working key does not hide 500 failing ones."""
        for failing, working, status in (500, 1, 'critical'), (3, 50, 'warning'):
            self.keys = failing + working
            self.start({'backoff': ['1h']}, 2 * self.keys, first_ms=int(time.time() - 3600) * 1000)
            if self.way == 'rollback':
                while self.work(range(1, failing + 1), most=1):
                    pass
            while self.work(range(1, failing + 1)):
                pass
            health = self.shown('status', 'health')
            require(health == [(status,)], f'{failing} failing keys are not a {status}', health)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--dsn', default='')
    parser.add_argument('--role', default='none', help='one that may create streams')
    parser.add_argument('--seed', type=int, default=0, help='of the first history')
    parser.add_argument('--histories', type=int, default=len(WAYS) * len(FAIR_KEYS))
    args = parser.parse_args()
    db = psycopg2.connect(args.dsn, options=f'{SETTINGS} -c role={args.role}')
    db.autocommit = True
    for seed in range(args.seed, args.seed + args.histories):
        for check in Outage.check_total_outage, Outage.check_single_attempts, Outage.check_health:
            outage = Outage(db, seed)
            name = f'{check.__name__} by {outage.way} with {outage.fair_key}'
            try:
                check(outage)
                print('passed', name)
            except Broken as error:
                print('failed', name, f'\n    seed {seed}: {error}')
            outage.call('SELECT xdrop(%s)')


if __name__ == '__main__':
    main()
