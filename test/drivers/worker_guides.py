"""The Python programs of the guides to testing, Django, FastAPI and tracing, as printed."""

import asyncio
import contextlib
import os
import re
import subprocess
import sys
import tempfile
import types
from decimal import Decimal
from pathlib import Path
from typing import Any, Iterator

import pg_stream_worker
import sentry_sdk
from fastapi.testclient import TestClient
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from pg_stream_worker import Snooze, StartupError, Worker, add, add_many
from worker_harness import (PATIENCE, db, declared, driven, expect, main, pause, rows, test, until,
                            until_drained, work_off)

KINDS = "threads", "asyncio"
MANAGE = sys.executable, "manage.py"
SETTINGS = f"""
DATABASES = {{'default': {{'ENGINE': 'django.db.backends.postgresql', 'NAME': '{db.info.dbname}'}}}}
if 'MAILERS' not in globals():      # from Django 6.1 on, a new project prints its mail
    EMAIL_BACKEND = 'django.core.mail.backends.console.EmailBackend'
"""
SIGN_UP = """
from django.core.management import call_command
from django.db import transaction
from shop.tasks import sign_up
call_command('migrate', 'auth')
sign_up('ada', 'ada@example.org')
with transaction.atomic():
    sign_up('bob', 'bob@example.org')
    transaction.set_rollback(True)
"""

TRACING = Path(os.environ["STREAM_TREE"], "clients", "examples", "tracing")

os.environ["PYTHONPATH"] = str(Path(pg_stream_worker.__file__).parents[1])


def examples(guide: str, language: str, heading: str = "") -> list[str]:
    text = Path(os.environ["STREAM_TREE"], "docs", "guides", f"{guide}.md").read_text()
    if heading:
        text = text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(f"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def load(source: str) -> Any:
    exec(source, vars(module := types.ModuleType("example")))
    return module


def run(*command: str, **options: Any) -> str:
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            timeout=PATIENCE, **options)
    assert result.returncode == 0, result.stdout
    return result.stdout


def psql(script: str, *options: str) -> str:
    return run("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", *options, input=script)


@contextlib.contextmanager
def managing(command: str) -> Iterator[Path]:
    """Runs a worker's command until the block ends, and yields the file with its output."""
    with open(log := Path(f"{command}.log"), "w") as output:
        process = subprocess.Popen([*MANAGE, command], stdout=output)
    try:
        yield log
    finally:
        process.terminate()
    expect.assertEqual(process.wait(PATIENCE), 0)


@test()
def an_ordinary_role_tests_an_in_server_handler_in_its_own_database(stream: str) -> None:
    _, migration, in_sql = examples("testing", "sql")
    psql(examples("testing", "psql")[1])
    psql(migration, "shop_test")
    run(sys.executable, "-c", examples("testing", "python")[1],
        env={**os.environ, "PGDATABASE": "shop_test"})
    expect.assertIn("ada@example.org", psql(in_sql, "shop_test"))
    expect.assertEqual(psql("SELECT count(*), stream.xlen('members') FROM welcome", "shop_test"),
                       "0|0\n")
    psql("DROP DATABASE shop_test")


@test()
def a_django_project_runs_from_the_guide(stream: str) -> None:
    with tempfile.TemporaryDirectory() as project, contextlib.chdir(project):
        run(sys.executable, "-m", "django", "startproject", "mysite", ".")
        Path("shop/management/commands").mkdir(parents=True)
        Path("shop/__init__.py").touch()
        sources = examples("frameworks", "python", "Django tasks")
        for source in f"# mysite/settings.py{SETTINGS}", *sources:
            with open(re.findall(r"[\w/]+\.py", source)[0], "a") as file:
                file.write(source.replace("'1 day'", "'1s'"))
        expect.assertIn("Ran 2 tests", run(*MANAGE, "test"))

        run(*MANAGE, "shell", "-c", SIGN_UP)
        expect.assertEqual(rows("SELECT stream.xlen('tasks:mail')"), [1])
        with managing("stream_worker") as log:
            until_drained("tasks:mail")
        expect.assertEqual(re.findall("To: (.*)", log.read_text()), ["ada@example.org"])
        with managing("work") as log:
            until(lambda: "To: ada" in log.read_text())


@test()
def fastapi_learns_of_a_failed_start_and_starts_again(stream: str) -> None:
    app = load(*examples("frameworks", "python", "FastAPI")).app
    with expect.assertRaisesRegex(StartupError, "does not exist"), TestClient(app):
        pass
    psql(*examples("frameworks", "sql", "FastAPI"))
    for name in "Ada", "Bob":
        with TestClient(app) as client:
            client.post("/orders", json={"customer": name, "speed": "express", "amount": "0.10"})
            until_drained("orders")
    expect.assertEqual(rows("TABLE shipment ORDER BY 1"),
                       [(name, "express", Decimal("0.10")) for name in ("Ada", "Bob")])


@test(kind=KINDS)
def a_trace_continues_in_each_attempt(stream: str, kind: str) -> None:
    def handler(job: Any) -> None:
        with guide.traced(job):
            current.append(trace.get_current_span().context.span_id)
            if job.data and errors:
                raise errors.pop()

    guide = load((TRACING / "traced.py").read_text())
    errors, current = [KeyError(), Snooze("1ms")], list[int]()
    with guide.tracer.start_as_current_span("request") as request:
        id = add(db, stream, guide.with_trace({"n": 1}))
    add(db, stream, None)
    exporter.clear()
    work_off(stream, driven(kind, handler))
    spans = exporter.get_finished_spans()
    expect.assertEqual([span.context.span_id for span in spans], current)
    expect.assertEqual(
        [(span.parent[:2], span.status.is_ok) for span in spans if id in span.attributes.values()],
        [(request.context[:2], is_ok) for is_ok in (True, False, True)])
    expect.assertEqual([span.parent for span in spans].count(None), 1)


@test(kind=KINDS)
def each_job_has_its_own_scope_in_sentry(stream: str, kind: str) -> None:
    class InMemory(sentry_sdk.Transport):
        def capture_envelope(self, envelope: Any) -> None:
            events.extend(filter(None, [envelope.get_event()]))

    def steps(job: Any) -> Any:
        with guide.reported(job):
            if job.data == "hangs":
                yield pause(kind, job.cancelled)
                return      # the timeout's report shares this scope, and may be made later
            if job.data:
                sentry_sdk.set_user({"id": job.data})
                sentry_sdk.add_breadcrumb(message=job.data)
            if job.data != "succeeds":
                raise KeyError

    async def work(stream: str, **options: Any) -> None:
        worker = Worker(on_error=guide.on_error)
        worker.handler(stream, "g", policy={"max_deliveries": 1}, **options)(driven(kind, steps))
        async with worker:
            await asyncio.to_thread(until_drained, stream)

    guide, events = load((TRACING / "reported.py").read_text()), list[Any]()
    sentry_sdk.init(dsn="http://key@127.0.0.1/1", transport=InMemory(), spotlight=False,
                    auto_enabling_integrations=False, release="test")
    ids = add_many(db, stream, ["succeeds", "ada", None, "bob"])
    asyncio.run(work(stream))
    ids.append(add(db, declared(f"{stream} slow"), "hangs"))
    asyncio.run(work(f"{stream} slow", timeout="10ms"))
    expect.assertEqual(
        [(event["tags"]["job"], event.get("user", {}).get("id"),
          [each["message"] for each in event["breadcrumbs"]["values"]]) for event in events],
        [(id, user, [user] * bool(user)) for id, user in zip(ids[1:], ["ada", None, "bob", None])])


trace.set_tracer_provider(provider := TracerProvider())
provider.add_span_processor(SimpleSpanProcessor(exporter := InMemorySpanExporter()))
psql(examples("testing", "psql")[0], "-U", os.environ["ADMIN"])
main()
