"""Adding jobs inside a pipeline of psycopg, where a cursor has no description before its fetch."""

import asyncio
from typing import Any

import psycopg
from pg_stream_worker import add, add_async, add_many, add_many_async
from worker_harness import db, declared, expect, main, rows, test, work_off


def add_three(connection: Any, stream: str) -> list[str]:
    with connection.pipeline():
        return [add(connection, stream, 1), *add_many(connection, stream, [2, 3])]


async def add_three_async(stream: str) -> list[str]:
    async with await psycopg.AsyncConnection.connect() as connection, connection.pipeline():
        return [await add_async(connection, stream, 1),
                *await add_many_async(connection, stream, [2, 3])]


@test(on=["a connection", "a connection of asyncio", "the db of a job"])
def adding_in_a_pipeline_returns_the_ids(stream: str, on: str) -> None:
    ids: list[str] = []
    if on == "the db of a job":
        add(db, declared(f"{stream} first"), 0)
        work_off(f"{stream} first", lambda job: ids.extend(add_three(job.db, stream)),
                 transactional=True)
    else:
        ids += asyncio.run(add_three_async(stream)) if "asyncio" in on else add_three(db, stream)
    expect.assertEqual(len(ids), 3)
    expect.assertEqual(rows("SELECT id::text FROM stream.xrange(%s)", stream), ids)


main()
