"""The backend for the tasks of Django 6."""

import asyncio
import contextlib
import sys
import unittest.mock
from datetime import timedelta
from typing import Any, Iterator

import django.conf
import psycopg
from asgiref.sync import sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import connection, transaction
from django.tasks import default_task_backend as backend
from django.tasks import signals, task
from django.tasks.exceptions import InvalidTask
from django.test import override_settings
from django.utils import timezone
from pg_stream_worker import Fatal, Snooze, add_many
from worker_harness import (QUICK, administer, db, expect, main, rows, test, until, until_drained,
                            written)

BACKEND = "pg_stream_worker.django.StreamBackend"

if __name__ == "__main__":      # a worker cannot import tasks from __main__
    django.conf.settings.configure(
        INSTALLED_APPS=["pg_stream_worker.django"], TIME_ZONE="Asia/Tokyo",
        TASKS={"default": {"BACKEND": BACKEND}},
        DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": db.info.dbname},
                   "lite": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
    django.setup()
    __import__("worker_tasks")
    main()
    sys.exit()

results: list[Any] = []
errors: list[Exception] = []        # for the next attempts to raise


@task(takes_context=True)
def note(context: Any, value: Any, then: str | None = None) -> Any:
    results.append(context.task_result)
    connection.cursor().execute("INSERT INTO done VALUES (%s, %s)",
                                [results[-1].task.queue_name, f"{value} {context.attempt}"])
    if then:
        note.using(queue_name=then).enqueue("next")
    if errors:
        raise errors.pop(0)
    return value


@task(takes_context=True)
async def note_async(context: Any, value: Any, then: str | None = None) -> Any:
    return await sync_to_async(note.func)(context, value, then)


def plain() -> None:
    pass


@contextlib.contextmanager
def configured(*queues: str, **options: Any) -> Iterator[Any]:
    """Yields the task note for the first queue."""
    results.clear()
    errors.clear()
    params = {"BACKEND": BACKEND, "QUEUES": queues, "OPTIONS": options}
    with override_settings(TASKS={"default": params, "other": params}):
        yield note.using(queue_name=queues[0]) if queues else note


def work(*queues: str, first: Any = lambda: True) -> None:
    async def run() -> None:
        async with worker:
            await asyncio.to_thread(until, first)
            for queue in queues:
                await asyncio.to_thread(until_drained, f"tasks:{queue}")

    worker = backend.worker(on_error=lambda error, id: id or print("#", error))
    asyncio.run(run())


@test()
def tasks_commit_with_the_transaction_and_run_by_priority(queue: str) -> None:
    with configured(queue) as each:
        for undone in True, False:
            with transaction.atomic():
                sent = [each.using(priority=n).enqueue(value=n) for n in (0, -100, 100, 5.0, 0)]
                each.using(backend="other").enqueue("elsewhere")
                transaction.set_rollback(undone)
        work(queue)
        expect.assertRaises(NotImplementedError, sent[0].refresh)
    expect.assertEqual(*([(r.id, r.task, r.kwargs, r.enqueued_at) for r in each]
                         for each in (results, [sent[n] for n in (2, 3, 0, 4, 1)])))
    expect.assertEqual(rows("""SELECT options->>'refs', options ? 'maxage' FROM stream.options
        WHERE stream = %s AND grp IS NULL""", f"tasks:{queue}"), [("ACKED", True)])


@test()
def the_first_requests_may_overlap(queue: str) -> None:
    def request(number: int) -> None:
        with contextlib.closing(connection), transaction.atomic():
            for count in range(50):
                each.enqueue(50 * number + count)

    async def requests() -> None:
        await asyncio.gather(*(asyncio.to_thread(request, n) for n in range(4)), each.aenqueue(200))

    with configured(queue, transactional=True, concurrency=4) as each:
        asyncio.run(requests())
        work(queue)
    expect.assertCountEqual(written(queue), [f"{n} 1" for n in range(201)])


@test(use_tz=[True, False])
def a_task_waits_for_run_after(queue: str, use_tz: bool) -> None:
    with configured(queue) as each, override_settings(USE_TZ=use_tz):
        each.using(run_after=timezone.now() + timedelta(hours=1)).enqueue("later")
        sent = each.using(run_after=timezone.now() + timedelta(seconds=0.3)).enqueue("soon")
        work(queue, first=lambda: results)
    expect.assertEqual([(r.id, r.started_at >= r.task.run_after) for r in results],
                       [(sent.id, True)])


@test(transactional=[False, True], is_async=[False, True])
def a_task_is_retried_and_sends_signals(queue: str, transactional: bool, is_async: bool) -> None:
    def receive(task_result: Any, **_: Any) -> None:
        if task_result.args == ["a"]:
            seen.extend([task_result.status, *(e.exception_class for e in task_result.errors)])
            if task_result.status == "SUCCESSFUL":
                seen.append(task_result.return_value)
                raise OSError("this must not repeat the task")

    seen: list[Any] = []
    for signal in signals.task_enqueued, signals.task_started, signals.task_finished:
        signal.connect(receive)
    with configured(queue, transactional=transactional, policy=QUICK):
        errors[:] = Snooze("1ms"), KeyError()
        (note_async if is_async else note).using(queue_name=queue).enqueue("a")
        work(queue)
    for signal in signals.task_enqueued, signals.task_started, signals.task_finished:
        signal.disconnect(receive)
    expect.assertEqual(written(queue), ["a 1"] * 2 * (not transactional) + ["a 2"])
    expect.assertEqual(
        seen, ["READY", "RUNNING", "RUNNING", "FAILED", KeyError, "RUNNING", "SUCCESSFUL", "a"])


@test()
def a_worker_has_the_role_and_isolation_level_of_django(queue: str) -> None:
    administer(f"""CREATE ROLE "the {queue}" ROLE app;
        GRANT INSERT ON stream.streams, done TO "the {queue}" """)
    connection.close()
    with (unittest.mock.patch.dict(connection.settings_dict["OPTIONS"], assume_role=f"the {queue}",
                                   isolation_level=psycopg.IsolationLevel.REPEATABLE_READ),
          configured(queue, transactional=True, policy=QUICK) as each,
          contextlib.closing(connection)):
        errors.append(KeyError())
        each.enqueue("a", then=queue)
        work(queue)
    expect.assertEqual(written(queue), ["a 2", "next 1"])


@test()
def only_tasks_run_and_a_missing_one_is_retried(queue: str) -> None:
    def reasons() -> list[str]:
        return rows("SELECT error FROM stream.xjobs(%s, 'django', 'dead') ORDER BY id", stream)

    stream = f"tasks:{queue}"
    with configured(queue, policy=QUICK) as each:
        errors.append(Fatal("hopeless"))
        each.enqueue(1)
        add_many(db, stream, [5, {"task": "worker_tasks.plain"}, {"task": "worker_tasks.new"}])
        work(queue, first=lambda: len(reasons()) == 4)
    for reason, pattern in zip(reasons(), ["hopeless", "Fatal.*no member", "Fatal.*not a task",
                                           "^ImportError"]):
        expect.assertRegex(reason, pattern)


@test(atomic=[False, True])
def drain_follows_tasks_across_queues_and_raises_errors(queue: str, atomic: bool) -> None:
    with (configured(f"{queue}b", queue) as each,
          transaction.atomic() if atomic else contextlib.nullcontext()):
        each.enqueue("a", then=queue)
        expect.assertEqual((backend.drain(queue), backend.drain()), (0, 2))
        each.enqueue("b")
        each.enqueue("undone", then="unknown")
        expect.assertRaises(InvalidTask, backend.drain)
    expect.assertEqual(written(f"{queue}b") + written(queue), ["a 1", "b 1", "next 1"])


@test()
def a_policy_may_give_up_priorities(queue: str) -> None:
    with configured(queue, policy={"fair_key": "task", "priority_key": None}) as each:
        expect.assertRaises(InvalidTask, each.using, priority=1)
        each.enqueue("a")
        expect.assertEqual(backend.drain(), 1)


@test()
def mistakes_get_clear_errors(queue: str) -> None:
    with configured(queue) as each:
        expect.assertRaises(TypeError, each.enqueue, object())
        expect.assertRaisesRegex(InvalidTask, "outermost", task(plain, queue_name=queue).enqueue)
        expect.assertRaisesRegex(CommandError, 'no queue "x"', call_command, "stream_worker", "x")
    expect.assertEqual(rows("SELECT stream.xexists(%s)", f"tasks:{queue}"), [False])
    with configured(threads=4):
        expect.assertRaisesRegex(ImproperlyConfigured, 'no option "threads"', note.enqueue, 1)
    for options, arguments, message in [
            ({}, [], "name the queues"), ({}, ["--backend=x"], "'x' doesn't exist"),
            ({}, [queue, "--concurrency=0"], "positive"), ({"policy": {"no": 1}}, [queue], '"no"'),
            ({"database": "lite"}, [queue], "needs PostgreSQL")]:
        with configured(**options), expect.assertRaisesRegex(CommandError, message):
            call_command("stream_worker", *arguments)
