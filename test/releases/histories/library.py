"""Prints what the Python library makes of some plans: each job's outcomes, attempt by attempt.

Only the interface of the last release is used.

Usage: library.py PLAN-FILE
"""
import asyncio
import collections
import itertools
import json
import sys

import psycopg
from pg_stream_worker import Fatal, Snooze, Worker, add, add_many

RESULT = """
    SELECT 'written', n, NULL FROM written WHERE stream = %(s)s UNION ALL
    SELECT state, (fields->>'n')::int, deliveries FROM stream.xjobs(%(s)s::text, 'g')
    ORDER BY 1, 2"""
UNFINISHED = """
    SELECT waiting + active + retrying + delayed FROM stream.queues WHERE stream = %s::text"""
WRITE = 'INSERT INTO written VALUES (%s, %s)'


async def run(connection, stream, plan, transactional, threads):
    calls, order = collections.defaultdict(list), []

    def act(job):
        n = job.data['n']
        calls[n].append(job.attempt)
        order.append(n)
        assert job.data == plan['jobs'][n]
        outcome = job.data['outcomes'][len(calls[n]) - 1]
        if outcome != 'ok':
            errors = {'fail': ValueError('no'), 'fatal': Fatal('never'), 'snooze': Snooze(0.001)}
            raise errors[outcome]

    def in_thread(job):
        if transactional:
            job.db.execute(WRITE, [stream, job.data['n']])
        act(job)

    async def in_loop(job):
        if transactional:
            await job.db.execute(WRITE, [stream, job.data['n']])
        act(job)

    connection.execute('SELECT stream.xdeclare(%s)', [stream])
    with connection.transaction():
        for job in plan['jobs'][:20]:
            add(connection, stream, job)
        add_many(connection, stream, plan['jobs'][20:])
    worker = Worker(on_error=lambda *_: None)
    worker.handler(stream, 'g', policy=plan['policy'], transactional=transactional,
                   concurrency=plan['concurrency'])(in_thread if threads else in_loop)
    serving = asyncio.create_task(worker.serve())
    while not serving.done() and connection.execute(UNFINISHED, [stream]).fetchone() != (0,):
        await asyncio.wait([serving], timeout=0.02)
    worker.stop()
    await serving
    print('history', stream)
    if plan['concurrency'] == 1:
        print('order', *order)
    for row in sorted(calls.items()) + connection.execute(RESULT, {'s': stream}).fetchall():
        print(*row)


def main(file):
    with open(file, encoding='utf-8') as text, psycopg.connect(autocommit=True) as connection:
        plans = json.load(text)
        for plan, transactional, threads in itertools.product(plans, (False, True), (False, True)):
            stream = f'python, {plan["name"]}, transactional {transactional}, threads {threads}'
            asyncio.run(run(connection, stream, plan, transactional, threads))


main(sys.argv[1])
