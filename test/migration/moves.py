"""Random streams move from a real Redis to the port and back: by MIGRATE, DUMP and the script.

Arguments: the socket of Redis, the Redis port, a libpq connection string, a seed, and the tests to
run, by default all.
"""
import contextlib
import importlib.util
import io
import itertools
import os
import random
import re
import shlex
import subprocess
import sys
import time
import unittest

import psycopg
import redis

SOCKET, PORT, CONNINFO, SEED = sys.argv[1:5]
SCRIPT = os.path.join(os.environ["STREAM_TREE"], "tools", "migrate.py")
REDIS_URL = f"unix://{SOCKET}?db=0"
BACK_URL = f"unix://{SOCKET}?db=1"
PORT_URL = f"redis://app:secret@127.0.0.1:{PORT}"

# Newer versions of redis-py strip the code OOM from this error.
FULL = "command not allowed when used memory"

# Lengths at which a listpack changes its encoding, or Redis' versions differ.
EDGE_LENGTHS = [63, 64, 4095, 4096, 16377, 16378, 16379]
EDGE_NUMBERS = [0, -1, 127, 128, -4096, 4096, 2**31, -2**63, 2**63 - 1, 2**63, "007", "+1", "-0"]


def connect(url):
    client = redis.Redis.from_url(url, **({"protocol": 2} if redis.VERSION >= (5,) else {}))
    client.response_callbacks.clear()
    return client.execute_command


old, back, port = connect(REDIS_URL), connect(BACK_URL), connect(PORT_URL)
INFO = dict(line.split(":", 1) for line in old("INFO", "server").decode().split() if ":" in line)
VERSION = tuple(int(part) for part in INFO["redis_version"].split(".")[:2])
DUMP_VERSION = "valkey" if INFO.get("valkey_version", "") >= "9" else INFO["redis_version"]


def as_dict(reply):
    return dict(zip(reply[::2], reply[1::2]))


def value(rng):
    kind = rng.randrange(100)
    if kind == 0:
        return b"x" * rng.choice(EDGE_LENGTHS)
    if kind < 30:
        return str(rng.choice(EDGE_NUMBERS))
    return rng.randbytes(rng.randrange(12)) * rng.choice([1, 1, 9])


def change(call, key, rng, steps, version=VERSION):
    """Applies random commands to a stream, which it creates if need be."""
    if not call("EXISTS", key):
        call("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
        call("XGROUP", "CREATE", key, "12345", "$")
    ms = int(as_dict(call("XINFO", "STREAM", key))[b"last-generated-id"].split(b"-")[0])
    ids = [entry[0] for entry in call("XRANGE", key, "-", "+")] or [b"0-1"]
    for _ in range(steps):
        kind = rng.randrange(100)
        group, consumer = rng.choice(["g", "12345"]), rng.choice(["a", "7", "ü" * 40])
        if kind < 65:
            ms += rng.choice([1, 1, 1000, 2**40])
            names = rng.choice([["a", "b"], ["a", "b"], ["a", "a"], [value(rng)]])
            fields = [item for name in names for item in (name, value(rng))]
            ids.append(call("XADD", key, f"{ms}-{rng.choice([0, 5, 2**64 - 1])}", *fields))
        elif kind < 75:
            call("XREADGROUP", "GROUP", group, consumer, "COUNT", 7, "STREAMS", key, ">")
        elif kind < 83:
            call("XACK", key, group, *rng.choices(ids, k=5))
        elif kind < 90:
            call("XDEL", key, rng.choice(ids))
        elif kind < 96:
            call("XCLAIM", key, group, consumer, 0, rng.choice(ids),
                 "IDLE", rng.choice([0, 10**6, 10**10]), "RETRYCOUNT", rng.randrange(300))
        elif kind == 96:
            call("XTRIM", key, "MAXLEN", max(0, call("XLEN", key) - 5))
        elif kind == 97 and version >= (6, 2):
            call("XGROUP", "CREATECONSUMER", key, group, "idle")
        elif version >= (8, 8):
            call("XNACK", key, group, rng.choice(["FAIL", "FATAL"]), "IDS", 1, rng.choice(ids))


def state(call, key, deleted_pending=True):
    """What a move preserves.  Of an idle time, that is its number of digits."""
    entries = call("XRANGE", key, "-", "+")
    alive = {entry[0] for entry in entries}
    info = as_dict(call("XINFO", "STREAM", key))
    counters = [b"max-deleted-entry-id", b"entries-added"] if VERSION >= (7, 0) else []
    result = {name: info[name] for name in [b"length", b"last-generated-id", *counters]}
    for group in map(as_dict, call("XINFO", "GROUPS", key)):
        name = group[b"name"]
        pending = [(at, owner, max(6, len(str(idle))), count)
                   for at, owner, idle, count in call("XPENDING", key, name, "-", "+", 10**6)
                   if deleted_pending or at in alive]
        consumers = [as_dict(c)[b"name"] for c in call("XINFO", "CONSUMERS", key, name)]
        result[name] = group[b"last-delivered-id"], counters and group[b"entries-read"]
        result[name, "pending"] = consumers, pending
    return {**result, "entries": entries}


def migrate(*keys, options=("COPY",)):
    return old("MIGRATE", "127.0.0.1", PORT, "", 0, 60000, *options, "AUTH2", "app", "secret",
               "KEYS", *keys)


def script(*arguments):
    return subprocess.run([sys.executable, SCRIPT, *arguments], capture_output=True, text=True)


class Killed(BaseException):
    pass


def finish_with(source_url, target_url, key, step, event):
    """Runs --finish here, with an event before its nth request.  False: it made fewer."""
    spec = importlib.util.spec_from_file_location("tool", SCRIPT)
    tool = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(tool)
    servers, steps = [tool.Server(source_url), tool.Server(target_url)], itertools.count()

    def counted(method):
        def request(*arguments):
            if next(steps) == step:
                event()
            return method(*arguments)
        return request

    for server in servers:
        server.call, server.transaction = counted(server.call), counted(server.transaction)
    with contextlib.redirect_stderr(io.StringIO()), contextlib.suppress(Killed):
        try:
            tool.Migration(*servers, key.encode()).run(True)
        except tool.MigrationError as error:
            if step is None or "still in use" not in str(error):
                raise
    for server in servers:
        server.client.close()
    return step is not None and next(steps) > step


class Moves(unittest.TestCase):
    maxDiff = 2000

    def setUp(self):
        self.rng = random.Random(f"{SEED} {self.id()}")
        self.key = self.id().rsplit(".", 1)[1]

    def assert_script(self, *arguments, status=0, says="moved"):
        run = script(*arguments)
        self.assertIn(says, run.stdout + run.stderr)
        self.assertEqual(run.returncode, status, run.stderr)
        return run

    def test_random_streams(self):
        keys = [f"{self.key}:{n}" for n in range(20)]
        for key in keys:
            change(old, key, self.rng, self.rng.choice([0, 3, 50, 600]))
        self.assertEqual(migrate(*keys), b"OK")
        for key in keys:
            self.assertEqual(state(port, key), state(old, key))
            back("RESTORE", key, 0, port("DUMP", key, "VERSION", DUMP_VERSION))
            self.assertEqual(state(back, key), state(old, key))
            self.assertEqual(back("XREVRANGE", key, "+", "-"), old("XREVRANGE", key, "+", "-"))

    def test_streams_written_here(self):
        # Redis then verifies every node of a payload.
        old("CONFIG", "SET", "sanitize-dump-payload", "yes")
        change(port, self.key, self.rng, 500)
        for length in [*EDGE_LENGTHS, 2097146]:
            port("XADD", self.key, "*", "long", b"y" * length, "after", 1)
        back("RESTORE", self.key, 0, port("DUMP", self.key, "VERSION", DUMP_VERSION))
        self.assertEqual(state(back, self.key), state(port, self.key))
        self.assertEqual(back("XREVRANGE", self.key, "+", "-"),
                         port("XREVRANGE", self.key, "+", "-"))

    def test_large_nodes(self):
        old("CONFIG", "SET", "stream-node-max-bytes", 0)
        old("CONFIG", "SET", "stream-node-max-entries", 0)
        change(old, self.key, self.rng, 300)
        old("XADD", self.key, "*", "long", b"y" * 2097146, "after", 1)
        old("CONFIG", "SET", "stream-node-max-bytes", 4096)
        old("CONFIG", "SET", "stream-node-max-entries", 100)
        migrate(self.key)
        self.assertEqual(state(port, self.key), state(old, self.key))

    def test_migrate_options(self):
        old("XADD", self.key, "1-0", "a", 1)
        old("EXPIRE", self.key, 1000)
        migrate(self.key)
        self.assertAlmostEqual(port("TTL", self.key), 900, delta=100)
        old("XADD", self.key, "2-0", "a", 2)
        with self.assertRaisesRegex(redis.ResponseError, "BUSYKEY"):
            migrate(self.key, options=())
        migrate(self.key, options=["REPLACE"])
        self.assertEqual((old("EXISTS", self.key), port("XLEN", self.key)), (0, 2))
        old("SET", self.key, "not a stream")
        with self.assertRaises(redis.ResponseError):
            migrate(self.key, options=["REPLACE"])
        self.assertEqual((old("EXISTS", self.key), port("XLEN", self.key)), (1, 2))

    @unittest.skipIf(VERSION < (8, 6), "this Redis has no idempotent producers")
    def test_idempotency_keys(self):
        adds = [("XADD", self.key, "IDMP", f"p{n % 3}", n, "*", "a", 1) for n in range(9)]
        ids = [old(*add) for add in adds]
        migrate(self.key)
        self.assertEqual([port(*add) for add in adds], ids)
        back("RESTORE", self.key, 0, port("DUMP", self.key, "VERSION", DUMP_VERSION))
        self.assertEqual(as_dict(back("XINFO", "STREAM", self.key))[b"iids-tracked"], 9)

    def test_script_in_and_back(self):
        for source, target, urls in [(old, port, (REDIS_URL, PORT_URL)),
                                     (port, back, (PORT_URL, BACK_URL))]:
            change(source, self.key, self.rng, 1200)
            run = self.assert_script(*urls, self.key, says="repeat with --finish")
            self.assertRegex(run.stderr, r"entries [\d,]+ of [\d,]+ \(100%\)")
            change(source, self.key, self.rng, 400)
            source("EXPIRE", self.key, 1000)
            self.assert_script(*urls, "--match", self.key + "*", "--finish")
            self.assertEqual(state(target, self.key), state(source, self.key, False))
            self.assertAlmostEqual(target("TTL", self.key), 900, delta=100)
            self.assert_script(*urls, self.key, "--finish", says="already moved")
            target("XADD", self.key, "*", "new", 1)
            self.assert_script(*urls, self.key, "--finish", status=1, says="another stream")

    def test_script_names_what_stays_behind(self):
        for n in 1, 2:
            old("XADD", self.key, n, "n", n)
        old("XGROUP", "CREATE", self.key, "g", 0)
        old("XREADGROUP", "GROUP", "g", "c", "STREAMS", self.key, ">")
        old("XDEL", self.key, "1-0")
        old("ZADD", self.key + "__queue", 1, "later")
        old("SET", self.key + ":lock", 1)
        run = self.assert_script(REDIS_URL, PORT_URL, "--match", self.key + "*", says="copied")
        for text in ":lock': stays behind: a string", "delayed messages", "1 pending ids of 'g'":
            self.assertIn(text, run.stderr)
        for name in b"\xff", b"a\0", b"x" * 513:
            old("XGROUP", "CREATECONSUMER", self.key, "g", name)
            self.assert_script(REDIS_URL, PORT_URL, self.key, status=1, says="cannot move")
            old("XGROUP", "DELCONSUMER", self.key, "g", name)

    def test_script_does_not_finish_without_delayed_messages(self):
        command = REDIS_URL, PORT_URL, self.key, "--finish"
        old("XADD", self.key, 1, "n", 1)
        old("ZADD", self.key + "__queue", 1, "later")
        self.assert_script(*command, status=1, says="let them come due")
        old("ZPOPMIN", self.key + "__queue")
        old("XADD", self.key, 2, "n", "later")
        self.assert_script(*command)
        self.assertEqual(port("XLEN", self.key), 2)

    def test_script_names_side_keys(self):
        old("XADD", self.key, 1, "n", 1)
        port("SET", self.key, "v")
        self.assert_script(REDIS_URL, PORT_URL, self.key, status=1, says="target has a string")
        self.assertEqual(port("GETDEL", self.key), b"v")
        port("XADD", self.key, 1, "n", 1)
        self.assert_script(PORT_URL, BACK_URL, "--match", self.key,
                           says="non-stream keys stay behind")

    def test_script_keeps_settings(self):
        port("XADD", self.key, "IDMP", "p", 1, "*", "n", 1)
        port("XCFGSET", self.key, "IDMP-DURATION", 900, "IDMP-MAXSIZE", 7)
        port("XADD", self.key, "IDMP", "p", 2, "*", "n", 2)
        run = self.assert_script(PORT_URL, REDIS_URL, self.key, says="idempotency keys")
        if VERSION < (8, 6):
            self.assertIn("stays behind: the settings of XCFGSET", run.stderr)
            return
        self.assert_script(PORT_URL, REDIS_URL, self.key, "--finish")
        port("DEL", self.key)
        self.assert_script(REDIS_URL, PORT_URL, self.key, "--finish")
        info = as_dict(port("XINFO", "STREAM", self.key))
        self.assertEqual((info[b"idmp-duration"], info[b"idmp-maxsize"]), (900, 7))

    def test_script_resumes_beyond_memory(self):
        """The stream is larger than stream.memory, and the script is killed on the way."""
        for n in range(1, 3001):
            old("XADD", self.key, f"{n}-0", "data", self.rng.randbytes(8000))
        migrate(self.key)
        self.assertEqual(state(port, self.key), state(old, self.key))
        port("DEL", self.key)

        # A deleted pending entry is the one thing that RESTORE cannot do beyond the memory.
        old("XGROUP", "CREATE", self.key, "g", 0)
        old("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", self.key, ">")
        old("XDEL", self.key, "1-0")
        with self.assertRaisesRegex(redis.ResponseError, "OOM.*stream.memory"):
            migrate(self.key)
        old("XACK", self.key, "g", "1-0")
        arguments = [REDIS_URL, PORT_URL, self.key, "--finish"]
        with subprocess.Popen([sys.executable, SCRIPT, *arguments]) as run:
            while run.poll() is None and port("XLEN", self.key) < 100:
                time.sleep(0.005)
            run.kill()
        self.assert_script(*arguments)
        self.assertEqual(state(port, self.key), state(old, self.key))

    def test_script_skips_no_refused_entry(self):
        """The port refuses one entry of a page.  A deletion then hides that one is missing."""
        for n in range(1, 6):
            old("XADD", self.key, f"{n}-0", "data", b"x" * (20_000_000 if n == 4 else 1))
        self.assert_script(REDIS_URL, PORT_URL, self.key, status=1, says=FULL)
        old("XDEL", self.key, "2-0")
        self.assert_script(REDIS_URL, PORT_URL, self.key, "--finish", status=1, says=FULL)
        old("XDEL", self.key, "4-0")
        self.assert_script(REDIS_URL, PORT_URL, self.key, "--finish")
        self.assertEqual(state(port, self.key), state(old, self.key))

    def finish_twice(self, event):
        """The event happens at each request of --finish in turn, and the command is repeated."""
        for step in itertools.count():
            key = f"{self.key}:{step}"
            change(old, key, random.Random(SEED), 40)
            if not finish_with(REDIS_URL, PORT_URL, key, step, lambda: event(key)):
                break
            # What a producer adds after the last check is beyond any tool.
            if port("EXISTS", key) and b"migration-in-progress" not in state(port, key):
                continue
            # The length stays the same.
            old("XADD", key, "*", "late", 1)
            old("XDEL", key, old("XRANGE", key, "-", "+", "COUNT", 2)[1][0])
            finish_with(REDIS_URL, PORT_URL, key, None, None)
            self.assertEqual(state(port, key), state(old, key, False), f"at request {step}")
        self.assertGreater(step, 30)

    def test_script_beside_a_producer(self):
        self.finish_twice(lambda key: old("XADD", key, "*", "meanwhile", 1))

    def test_script_killed_anywhere(self):
        def kill(_key):
            raise Killed
        self.finish_twice(kill)

    def test_script_compares_contents(self):
        """The lengths and last ids agree, but an entry or a value does not."""
        for name, entries in [("id", [("1-0", 1), ("3-0", 2), ("4-0", 4)]),
                              ("value", [("1-0", 1), ("2-0", 0), ("4-0", 4)])]:
            key = f"{self.key}:{name}"
            for n in 1, 2, 4:
                old("XADD", key, f"{n}-0", "n", n)
            for at, n in entries:
                port("XADD", key, at, "n", n)
            self.assert_script(REDIS_URL, PORT_URL, key, "--finish", status=1, says="another")
            port("XGROUP", "CREATE", key, "migration-in-progress", "$")
            self.assert_script(REDIS_URL, PORT_URL, key, "--finish", says="starting over")
            self.assertEqual(state(port, key), state(old, key))

    def test_commands_of_the_manual(self):
        """Runs the guide's examples as printed, apart from the addresses and Redis' version."""
        tree, keys = os.environ["STREAM_TREE"], ("orders", "invoices")
        with open(f"{tree}/docs/migrating.md", encoding="utf-8") as page:
            section = page.read().split("## Migrating streams from Redis")[1].split("\n## ")[0]
        command, pipes, paged = re.findall(r"^```\w+\n(.*?)^```$", section, re.M | re.S)

        def shell(text):
            for printed, ours in [("redis://old:6379", shlex.quote(REDIS_URL)),
                                  ("redis://app:secret@pghost:6379", PORT_URL),
                                  ("-u $REDIS", f"-s {SOCKET}"), ("$PG", PORT_URL),
                                  ("VERSION 7.0", f"VERSION {DUMP_VERSION}"),
                                  ("tools/", f"{sys.executable} {tree}/tools/")]:
                text = text.replace(printed, ours)
            run = subprocess.run(["sh", "-ec", text], capture_output=True, text=True)
            self.assertEqual(run.returncode, 0, run.stderr)

        for key in keys:
            change(old, key, self.rng, 50)
        old(*shlex.split(command.replace("pghost 6379", f"127.0.0.1 {PORT}")))
        for key in keys:
            self.assertEqual(state(port, key), state(old, key))

        port("DEL", *keys)
        shell(paged)
        for key in keys:
            self.assertEqual(state(port, key), state(old, key, False))

        port("DEL", *keys)
        there, home = pipes.splitlines()
        original = state(old, "orders")
        shell(there)
        old("DEL", *keys)
        shell(home)
        self.assertEqual(state(old, "orders"), original)

    def test_empty_stream(self):
        change(old, self.key, self.rng, 0)
        self.assert_script(REDIS_URL, PORT_URL, self.key, "--finish")
        self.assertEqual(state(port, self.key), state(old, self.key))
        self.assert_script(REDIS_URL, PORT_URL, "missing", status=1, says="no such stream")

    def test_cancelled_jobs_stay_finished(self):
        port("XGROUP", "CREATE", self.key, "g", 0, "MKSTREAM")
        port("XADD", self.key, "1-0", "a", 1)
        with psycopg.connect(CONNINFO) as connection:
            connection.execute("SELECT stream.xcancel(%s::text, 'g', '1-0')", [self.key])
        self.assert_script(PORT_URL, REDIS_URL, self.key, "--finish")
        self.assertFalse(old("XREADGROUP", "GROUP", "g", "c", "STREAMS", self.key, ">"))

    def test_fatal_entries_stay_dead(self):
        if VERSION < (8, 8):
            self.skipTest("this Redis has no XNACK")
        old("XGROUP", "CREATE", self.key, "g", 0, "MKSTREAM")
        for at, mode in ("1-0", "FATAL"), ("2-0", "FAIL"):
            old("XADD", self.key, at, "a", 1)
            old("XREADGROUP", "GROUP", "g", "a", "STREAMS", self.key, ">")
            old("XNACK", self.key, "g", mode, "IDS", 1, at)
        for move in migrate, lambda key: self.assert_script(REDIS_URL, PORT_URL, key, "--finish"):
            move(self.key)
            with psycopg.connect(CONNINFO) as connection:
                read = "SELECT id::text FROM stream.xreadgroup(%s, 'g', 'b', count => 9)"
                self.assertEqual(connection.execute(read, [self.key]).fetchall(), [("2-0",)])
            port("DEL", self.key)

    def test_gaps_are_not_lost(self):
        """A delivery that rolls back after a later one has committed lies below the cursor."""
        port("XGROUP", "CREATE", self.key, "g", 0, "MKSTREAM")
        port("XADD", self.key, "1-0", "a", 1)
        port("XADD", self.key, "2-0", "a", 2)
        with psycopg.connect(CONNINFO) as connection:
            connection.execute("SELECT stream.xreadgroup(%s, 'g', 'a', count => 1)", [self.key])
            port("XREADGROUP", "GROUP", "g", "b", "STREAMS", self.key, ">")
            connection.rollback()
        self.assert_script(PORT_URL, REDIS_URL, self.key, "--finish", status=1,
                           says="has passed some of its 1 undelivered entries")
        back("RESTORE", self.key, 0, port("DUMP", self.key, "VERSION", DUMP_VERSION))
        claimed = back("XCLAIM", self.key, "g", "c", 3600000, "1-0", "2-0", "JUSTID")
        self.assertEqual(claimed, [b"1-0"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:])
