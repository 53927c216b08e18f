"""The backend for the tasks of Django 6."""

import asyncio
import contextlib
import io
import os
import sys
import threading
import unittest.mock
from datetime import timedelta
from typing import Any, Iterator

import django.conf
import psycopg
import sentry_sdk
from asgiref.sync import sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import connection, transaction
from django.tasks import default_task_backend as backend
from django.tasks import signals, task
from django.tasks.exceptions import InvalidTask
from django.test import override_settings
from django.utils import timezone
from pg_stream_worker import Fatal, Retry, Snooze, StartupError, add_many
from pg_stream_worker._errors import TimedOut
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
actions: dict[str, Any] = {}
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


@task(priority=7)
def act(name: str) -> None:
    actions[name]()


def plain() -> None:
    pass


@contextlib.contextmanager
def finishing(queue: str) -> Iterator[list[Any]]:
    """Yields the results of task_finished.  Its receiver also writes their status."""
    def receive(task_result: Any, **_: Any) -> None:
        connection.cursor().execute("INSERT INTO done VALUES (%s, %s)",
                                    [f"{queue} status", str(task_result.status)])
        seen.append(task_result)

    seen: list[Any] = []
    signals.task_finished.connect(receive)
    try:
        yield seen
    finally:
        signals.task_finished.disconnect(receive)


def outcomes(seen: list[Any]) -> list[Any]:
    return [(each.status, *(error.exception_class for error in each.errors)) for each in seen]


@contextlib.contextmanager
def configured(*queues: str, **options: Any) -> Iterator[Any]:
    """Yields the task note for the first queue."""
    results.clear()
    errors.clear()
    params = {"BACKEND": BACKEND, "QUEUES": queues, "OPTIONS": options}
    with override_settings(TASKS={"default": params, "other": params}):
        yield note.using(queue_name=queues[0]) if queues else note


def work(*queues: str, first: Any = lambda: True,
         on_error: Any = lambda error, id: id or print("#", error)) -> None:
    async def run() -> None:
        async with worker:
            await asyncio.to_thread(until, first)
            for queue in queues:
                await asyncio.to_thread(until_drained, f"tasks:{queue}")

    worker = backend.worker(on_error=on_error)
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


@test(transactional=[False, True], end=["returns", "raises"])
def a_task_fails_at_its_timeout_and_only_then(queue: str, transactional: bool, end: str) -> None:
    def overrun() -> None:
        threads.append(threading.current_thread())
        go.wait()
        if end == "raises":
            raise KeyError

    go, threads, actions[queue] = threading.Event(), [], overrun
    with finishing(queue) as seen, configured(queue, transactional=transactional, timeout="1s",
                                              policy={"max_deliveries": 1}):
        act.using(queue_name=queue).enqueue(queue)
        work(first=lambda: seen)
        go.set()
        threads[0].join()
    expect.assertEqual((outcomes(seen), written(f"{queue} status")),
                       ([("FAILED", TimedOut)], ["FAILED"]))


@test(fault=["exception", "constraint", "swallowed error", "commit", "none"])
def a_receiver_learns_whether_the_task_commits(queue: str, fault: str) -> None:
    """With the fault "commit", it is the receiver's own write that a deferred trigger refuses."""
    def run() -> None:
        connection.cursor().execute("INSERT INTO done VALUES (%s, 'task')", [queue])
        if fault == "exception":
            raise KeyError
        if fault == "constraint":
            connection.cursor().execute(f"INSERT INTO {queue} VALUES (1), (1)")
        if fault == "swallowed error":
            with contextlib.suppress(psycopg.Error):
                connection.connection._loan.lend().execute("SELECT 1 / 0")

    db.execute(f"""CREATE TABLE {queue}(n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
        CREATE FUNCTION {queue}() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';
        CREATE CONSTRAINT TRIGGER {queue} AFTER INSERT ON done INITIALLY DEFERRED FOR EACH ROW
            WHEN ({fault == "commit"} AND NEW.value = 'SUCCESSFUL') EXECUTE FUNCTION {queue}()""")
    actions[queue] = run
    with finishing(queue) as seen, configured(queue, transactional=True,
                                              policy={"max_deliveries": 1}):
        act.using(queue_name=queue).enqueue(queue)
        work(queue)
    db.execute(f"DROP TRIGGER {queue} ON done")
    expect.assertEqual(outcomes(seen), {
        "exception": [("FAILED", KeyError)], "none": [("SUCCESSFUL",)],
        "constraint": [("FAILED", psycopg.errors.UniqueViolation)],
        "swallowed error": [("FAILED", psycopg.errors.InFailedSqlTransaction)],
        "commit": [("SUCCESSFUL",), ("FAILED", psycopg.errors.RaiseException)]}[fault])
    expect.assertEqual(written(queue) + written(f"{queue} status"),
                       ["task", "SUCCESSFUL"] if fault == "none" else ["FAILED"])


@test(immediate=[False, True])
def deferred_triggers_fire_once(queue: str, immediate: bool) -> None:
    db.execute(f"""CREATE TABLE {queue}(n int UNIQUE {"DEFERRABLE" * immediate}, runs serial);
        CREATE FUNCTION {queue}() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN INSERT INTO {queue} DEFAULT VALUES; RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER {queue} AFTER INSERT ON done INITIALLY DEFERRED FOR EACH ROW
            EXECUTE FUNCTION {queue}()""")
    with configured(queue, transactional=True) as each:
        each.enqueue("a")
        work(queue)
    runs = rows(f"SELECT runs FROM {queue}")
    db.execute(f"DROP TRIGGER {queue} ON done; DROP TABLE {queue}")
    expect.assertEqual(runs, [1])


@test()
def a_django_whose_models_might_not_join_the_transaction_is_refused(queue: str) -> None:
    wrapper = type(django.db.connections["default"])
    with (configured(queue, transactional=True),
          unittest.mock.patch.object(wrapper, "_set_autocommit", property())):
        expect.assertRaisesRegex(StartupError, f"not work with Django {django.__version__}", work)


@test()
def tasks_go_on_with_one_warning_if_a_result_takes_no_value(queue: str) -> None:
    def refuse(result: Any, value: Any) -> None:
        if value:
            raise AttributeError

    with (configured(queue, policy=QUICK) as each, expect.assertLogs("pg_stream_worker") as logged,
          unittest.mock.patch("django.tasks.TaskResult._return_value", property(id, refuse))):
        each.enqueue("a")
        each.enqueue("b")
        work(queue)
    expect.assertEqual((written(queue), len(logged.output)), (["a 1", "b 1"], 1))
    expect.assertIn(f"Django {django.__version__}", logged.output[0])


@test(transactional=[False, True])
def a_task_chooses_the_delay_of_its_retry(queue: str, transactional: bool) -> None:
    with (configured(queue, transactional=transactional, policy={"backoff": ["1h"]}) as each,
          expect.assertLogs("django.tasks", "ERROR")):
        errors.append(Retry(0))
        each.enqueue("a")
        work(queue)
    expect.assertEqual(written(queue), ["a 2"] if transactional else ["a 1", "a 2"])


@test()
def drain_also_sends_a_failure_after_the_rollback(queue: str) -> None:
    with finishing(queue), configured(queue, transactional=True) as each, transaction.atomic():
        errors.append(KeyError())
        each.enqueue("a")
        with expect.assertLogs("django.tasks", "ERROR") as logged:
            expect.assertRaises(KeyError, backend.drain)
    expect.assertEqual((written(queue), written(f"{queue} status")), ([], ["FAILED"]))
    expect.assertIs(logged.records[0].exc_info[0], KeyError)


@test(transactional=[False, True])
def stop_timeout_cuts_a_task_off_and_says_so(queue: str, transactional: bool) -> None:
    go, threads = threading.Event(), []
    actions[queue] = lambda: (threads.append(threading.current_thread()), go.wait())
    with (finishing(queue) as seen, expect.assertLogs("pg_stream_worker") as logged,
          configured(queue, transactional=transactional, stop_timeout="100ms")):
        act.using(queue_name=queue).enqueue(queue)
        work(first=lambda: threads)
        go.set()
        threads[0].join()
    id, = rows("SELECT id::text FROM stream.xrange(%s)", f"tasks:{queue}")
    expect.assertEqual((logged.records[-1].getMessage(), seen), (
        f'group "django" of stream "tasks:{queue}": stop_timeout (0.1 s) has passed, so these '
        f"jobs are cut off: {id}", []))


@test(kind=["payload", "function", "coroutine function"])
def a_scheduled_task_keeps_its_priority(queue: str, kind: str) -> None:
    async def later(slot: Any) -> Any:
        return data

    async def run() -> None:
        async with worker:
            await asyncio.to_thread(until, lambda: len(seen) > 1)

    data, actions[queue] = {"task": "worker_tasks.act", "args": [queue]}, plain
    with finishing(queue) as seen, configured(queue):
        worker = backend.worker()
        add_many(db, f"tasks:{queue}", [data])
        worker.schedule(f"tasks:{queue}", "p", every=1, data={
            "payload": data, "function": lambda slot: data, "coroutine function": later}[kind])
        asyncio.run(run())
    expect.assertEqual([each.task.priority for each in seen[:2]], [7, 7])
    expect.assertEqual(rows("SELECT fields ->> 'rank' FROM stream.xrange(%s, count => 2)",
                            f"tasks:{queue}"), [None, "-7"])


@test(transactional=[False, True])
def each_task_has_its_own_scope_in_sentry(queue: str, transactional: bool) -> None:
    """Django and the worker both log a failure, so it may have two events."""
    def run(user: str) -> None:
        if user != "nobody":
            sentry_sdk.set_user({"id": user})
            sentry_sdk.add_breadcrumb(category="shop", message=user)
        raise KeyError(user)

    events = []
    sentry_sdk.init(before_send=lambda event, hint: events.append(event), spotlight=False,
                    dsn="http://key@127.0.0.1/1", auto_enabling_integrations=False, release="test")
    with configured(queue, transactional=transactional, policy={"max_deliveries": 1}):
        for user in "ada", "nobody", "bob":
            actions[user] = lambda user=user: run(user)
            act.using(queue_name=queue).enqueue(user)
        work(queue, on_error=None)
    sentry_sdk.get_global_scope().set_client(None)
    expect.assertEqual({
        (event["exception"]["values"][-1]["value"], event.get("user", {}).get("id"),
         *(b["message"] for b in event["breadcrumbs"]["values"] if b["category"] == "shop"))
        for event in events
    }, {("'ada'", "ada", "ada"), ("'nobody'", None), ("'bob'", "bob", "bob")})


@test()
def check_names_a_missing_or_outdated_extension(queue: str) -> None:
    def check(*arguments: str) -> str:
        call_command("check", *arguments, stdout=(output := io.StringIO()), stderr=output)
        return output.getvalue()

    administer(f"CREATE DATABASE {queue} TEMPLATE template0")
    connection.close()
    with (unittest.mock.patch.dict(connection.settings_dict, NAME=queue), configured(queue),
          psycopg.connect(dbname=queue, user=os.environ["ADMIN"], autocommit=True) as admin,
          contextlib.closing(connection)):
        expect.assertRegex(check("--database=default"), "(?s)W001.*lacks.*CREATE EXTENSION")
        expect.assertNotIn("W001", check() + check("--database=lite"))
        admin.execute("CREATE EXTENSION stream")
        expect.assertIn("no issues", check("--database=default"))
        admin.execute("UPDATE pg_extension SET extversion = '0.6.0' WHERE extname = 'stream'")
        expect.assertRegex(check("--database=default"), "(?s)W002.*has 0.6.0.*ALTER EXTENSION")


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
