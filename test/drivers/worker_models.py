"""Django's time zone and on_commit in a transactional job.  The server's zone is Europe/Berlin."""

import contextlib
import sys
import threading
from datetime import datetime, timezone
from typing import Any

import django.conf
from django.db import IntegrityError, connection, models, transaction
from pg_stream_worker import add, add_many
from pg_stream_worker._errors import TimedOut
from worker_harness import (PATIENCE, db, expect, main, manual_timeouts, rows, test, until,
                            work_off, working)

if django.VERSION < (4, 2):
    print("# left out: all, which need Django 4.2")
    sys.exit()

NOON = datetime(2030, 1, 1, 12, tzinfo=timezone.utc)

django.conf.settings.configure(USE_TZ=True, DATABASES={
    "default": {"ENGINE": "django.db.backends.postgresql", "NAME": db.info.dbname}})
django.setup()
db.execute("CREATE TABLE meeting(name text PRIMARY KEY, at timestamptz)")
assert rows("SHOW TimeZone") == ["Europe/Berlin"]


class Meeting(models.Model):
    name = models.TextField(primary_key=True)
    at = models.DateTimeField()

    class Meta:
        app_label, db_table = "test", "meeting"


@test(then=["nothing", "atomic commits", "atomic rolls back", "an outer block rolls back"])
def a_rollback_around_the_first_model_shifts_no_timestamp(stream: str, then: str) -> None:
    def book(job: Any) -> None:
        with job.db.transaction(force_rollback="outer" in then):
            with contextlib.suppress(IntegrityError), job.db.transaction():
                Meeting.objects.create(name=stream, at=NOON)
            if then != "nothing":
                with transaction.atomic():
                    seen.append(Meeting.objects.get(name=stream).at)
                    transaction.set_rollback(then == "atomic rolls back")
        meeting = Meeting.objects.get(name=stream)
        seen.append(meeting.at)
        meeting.save()

    seen: list[datetime] = []
    db.execute("INSERT INTO meeting VALUES (%s, %s)", (stream, NOON))
    add(db, stream, 0)
    expect.assertEqual(work_off(stream, book, transactional=True).errors, [])
    expect.assertEqual(set(seen), {NOON})
    expect.assertEqual(rows("SELECT at FROM meeting WHERE name = %s", stream), [NOON])


@test()
def a_rollback_around_the_first_model_does_not_shift_callproc(stream: str) -> None:
    def ask(job: Any) -> None:
        with job.db.transaction(force_rollback=True):
            Meeting.objects.count()
        with connection.cursor() as cursor:
            cursor.callproc("to_timestamp", [NOON.timestamp()])
            seen.extend(cursor.fetchone())

    seen: list[datetime] = []
    add(db, stream, 0)
    work_off(stream, ask, transactional=True)
    expect.assertEqual(seen, [NOON])


@test(rolls_back=[False, True])
def a_time_zone_that_the_handler_sets_stays(stream: str, rolls_back: bool) -> None:
    def report(job: Any) -> None:
        with job.db.transaction(force_rollback=rolls_back):
            Meeting.objects.exists()
        job.db.execute("SET LOCAL TimeZone = 'Asia/Tokyo'")
        with connection.cursor() as cursor:
            cursor.execute("SHOW TimeZone")
            zones.extend(cursor.fetchone())

    zones: list[str] = []
    add(db, stream, 0)
    work_off(stream, report, transactional=True)
    expect.assertEqual(zones, ["Asia/Tokyo"])


@test()
def every_job_has_one_time_zone_although_django_cannot_join(stream: str) -> None:
    def read(job: Any) -> None:
        Meeting.objects.exists()
        zones.extend(job.db.execute("SHOW TimeZone").fetchone())

    zones: list[str] = []
    add_many(db, stream, [1, 2, 3])
    work_off(stream, read, transactional=True, conninfo="options='-c search_path=other,public'")
    expect.assertEqual(zones, ["UTC"] * 3)


@test()
def an_overdue_on_commit_callback_is_reported_and_keeps_its_slot(stream: str) -> None:
    def send(order: int) -> None:
        if order == 2:
            hangs.set()
            answered.wait(PATIENCE)
        sent.append(order)

    def confirm(job: Any) -> None:
        transaction.on_commit(lambda: send(job.data))

    sent: list[int] = []
    hangs, answered = threading.Event(), threading.Event()
    ids = add_many(db, stream, range(5))
    with manual_timeouts() as fire, \
            working(stream, confirm, transactional=True, timeout="1h") as worker:
        until(hangs.is_set)
        fire()
        until(lambda: worker.errors)
        answered.set()
        until(lambda: len(sent) == 5)
    expect.assertEqual(sent, [0, 1, 2, 3, 4])
    expect.assertEqual([(id, type(error)) for id, error in worker.errors], [(ids[2], TimedOut)])


main()
