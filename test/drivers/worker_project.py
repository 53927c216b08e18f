"""A Django project with memcached, Sentry, a schedule and four threads, as in production.

It must survive a deploy, and what test/python/frameworks.pl does for it: an outage of the
synchronous standby, and a restart of the server.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pg_stream_worker
import psycopg
from worker_harness import PATIENCE, db, expect, main, test, until

CUSTOMERS = 300
FILES = {
    "mysite/settings.py": """
import json, os, sentry_sdk

class ToFile(sentry_sdk.Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            with open('events', 'ab', buffering=0) as file:
                file.write(json.dumps(event).encode() + b'\\n')

sentry_sdk.init(dsn='http://key@127.0.0.1/1', transport=ToFile(), spotlight=False, release='test')
INSTALLED_APPS += ['pg_stream_worker.django', 'shop']
DATABASES = {'default': {'ENGINE': 'django.db.backends.postgresql', 'CONN_MAX_AGE': 600,
                         'NAME': os.environ['PGDATABASE']}}
CACHES = {'default': {'BACKEND': 'django.core.cache.backends.memcached.PyMemcacheCache',
                      'LOCATION': f'unix:{BASE_DIR}/memcached'}}
TASKS = {'default': {'BACKEND': 'pg_stream_worker.django.StreamBackend', 'OPTIONS': {
    'concurrency': 4, 'timeout': '5 minutes', 'transactional': True,
    'policy': {'backoff': ['100ms']}}}}
""",
    "shop/__init__.py": "",
    "shop/models.py": """
from django.db import models

class Invoice(models.Model):
    customer = models.IntegerField()
    number = models.IntegerField()

class Census(models.Model):
    slot = models.IntegerField()
""",
    "shop/tasks.py": """
import os, threading, sentry_sdk
from django.core.cache import cache
from django.tasks import task
from .models import Census, Invoice

@task(takes_context=True)
def bill(context, customer):
    if customer % 20 == 0:
        sentry_sdk.set_user({'id': str(customer)})
    Invoice.objects.create(customer=customer, number=cache.incr(f'number:{customer}'))
    while os.path.exists(f'gate{customer // 100}'):
        threading.Event().wait(0.02)
    if customer % 10 == 0 and context.attempt == 1:
        raise LookupError(customer)

@task(priority=10)
def count(slot, invoices):
    Census.objects.create(slot=slot)
""",
    "shop/management/commands/work.py": """
from django.core.management.base import BaseCommand
from django.tasks import default_task_backend
from shop.models import Invoice

class Command(BaseCommand):
    def handle(self, **options):
        worker = default_task_backend.worker()
        worker.schedule('tasks:default', 'census', every='1s', data=lambda slot: {
            'task': 'shop.tasks.count', 'args': [int(slot.timestamp()), Invoice.objects.count()]})
        worker.run()
"""}
PREPARE = f"""
from django.core.cache import cache
from django.core.management import call_command
from shop.tasks import bill
call_command('migrate', run_syncdb=True)
for customer in range({CUSTOMERS}):
    cache.set(f'number:{{customer}}', customer * 1000, None)
    bill.enqueue(customer)
"""


def ask(sql):
    """The rows, or none while the server is down."""
    with contextlib.suppress(psycopg.OperationalError), psycopg.connect() as connection:
        return connection.execute(sql).fetchall()
    return []


def until_true(sql):
    until(lambda: ask(f"SELECT {sql}") == [(True,)])


def commit_without_the_standby():
    """The four tasks wait.  test/t/workers_standby.pl checks for leaked connections."""
    print("# stop the standby", flush=True)
    until_true("count(*) = 0 FROM pg_stat_replication")
    os.remove("gate0")
    until_true("count(*) >= 4 FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
    print("# start the standby", flush=True)


@test()
def a_project_survives_an_outage_a_restart_and_a_deploy(stream):
    def start(*command):
        process = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
        stack.callback(process.kill)
        return process

    def until_at_gate(number):
        """All four threads are in a task that has written."""
        until_true(f"(SELECT count(*) >= {100 * number - 10} FROM shop_invoice) AND count(*) = 4 "
                   "FROM pg_stat_activity WHERE state = 'idle in transaction' AND "
                   "backend_xid IS NOT NULL AND state_change < now() - interval '0.3s'")

    def until_census():
        (count,), = ask("SELECT stream.xlen('tasks:default')")
        until_true(f"stream.xlen('tasks:default') > {count}")

    os.environ["PYTHONPATH"] = str(Path(pg_stream_worker.__file__).parents[1])
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.chdir(stack.enter_context(tempfile.TemporaryDirectory())))
        subprocess.check_call([sys.executable, "-m", "django", "startproject", "mysite", "."])
        for name, text in (FILES | {"gate0": "", "gate1": "", "gate2": ""}).items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            with open(name, "a") as file:
                file.write(text)
        log = stack.enter_context(open("log", "a"))
        stack.push(lambda kind, *_: kind and print(Path("log").read_text()[-3000:]))
        start("memcached", "-s", "memcached")
        until(Path("memcached").exists)
        expect.assertEqual(start(sys.executable, "manage.py", "shell", "-c", PREPARE).wait(), 0)

        old = start(sys.executable, "manage.py", "work")
        until_at_gate(0)
        commit_without_the_standby()
        until_at_gate(1)
        until_census()
        started = db.execute("SELECT pg_postmaster_start_time()").fetchone()[0]
        print("# restart the server", flush=True)
        until_true(f"pg_postmaster_start_time() > '{started}'")
        os.remove("gate1")
        until_at_gate(2)
        until_census()

        old.terminate()
        new = start(sys.executable, "manage.py", "work")
        os.remove("gate2")
        expect.assertEqual(old.wait(PATIENCE), 0)
        (last,), = ask("SELECT extract(epoch FROM now())::int")
        until_true(f"count(*) >= {CUSTOMERS} FROM shop_invoice")
        until_true(f"max(slot) > {last} FROM shop_census")
        new.terminate()
        expect.assertEqual(new.wait(PATIENCE), 0)
        events = [json.loads(line) for line in Path("events").read_text().splitlines()]

    expect.assertEqual(ask("SELECT customer, number / 1000 FROM shop_invoice ORDER BY 1"),
                       [(n, n) for n in range(CUSTOMERS)])
    expect.assertEqual(ask("""SELECT count(*) - count(DISTINCT slot),
        (SELECT dead FROM stream.queues WHERE grp = 'django') FROM shop_census"""), [(0, 0)])
    users = {(int(error["value"]), event.get("user", {}).get("id")) for event in events
             for error in event.get("exception", {}).get("values", [])
             if error["type"] == "LookupError"}
    expect.assertGreater(len(users), CUSTOMERS // 20)
    expect.assertEqual(users, {(n, None if n % 20 else str(n)) for n, _ in users})


main()
