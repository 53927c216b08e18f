"""Unfinished copies of the script: clients that write to them, and sources that are deleted.

The arguments are those of moves.py.
"""
import contextlib
import io
import itertools
import runpy
import sys
import time
import unittest
from unittest import mock

import psycopg
import redis
from moves import (BACK_URL, CONNINFO, PORT, PORT_URL, REDIS_URL, SCRIPT, SOCKET, Killed, back,
                   finish_with, old, port, script, state)

MARKER = "migration-in-progress"
REFUSAL = "clients are using the unfinished copy"
TARGETS = [(port, PORT_URL), (back, BACK_URL)]


class Copies(unittest.TestCase):
    def setUp(self) -> None:
        self.key = self.id().rsplit(".", 1)[1]

    def fill(self, key: str, *ids: int) -> None:
        for n in ids:
            old("XADD", key, f"{n}-1", "n", n)

    def run_script(self, url: str, *arguments: str, status: int = 0) -> str:
        run = script(REDIS_URL, url, *arguments)
        self.assertEqual(run.returncode, status, run.stderr)
        return run.stdout + run.stderr

    def test_entries_of_a_client_stay(self) -> None:
        """Meanwhile the source gets no entry, an earlier one, a later one, or one of that id."""
        for (target, url), later in itertools.product(TARGETS, [[], [2], [9], [5]]):
            key = f"{self.key}:{url}:{later}"
            self.fill(key, 1)
            self.run_script(url, key)
            target("XADD", key, "5-1", "from", "a client")
            self.fill(key, *later)
            before = target("XRANGE", key, "-", "+")
            self.assertIn(REFUSAL, self.run_script(url, key, "--finish", status=1))
            self.assertEqual(target("XRANGE", key, "-", "+"), before)

        self.assertIn(REFUSAL, self.run_script(url, key, status=1))
        target("DEL", key)
        self.assertIn("moved", self.run_script(url, key, "--finish"))

    def test_entry_of_a_client_stays_whenever_it_is_added(self) -> None:
        """It arrives before each request of --finish in turn, which has deletions to copy."""
        for step in itertools.count():
            key = f"{self.key}:{step}"
            self.fill(key, 1, 2, 3, 4)
            back("XGROUP", "CREATE", key, MARKER, "3-1", "MKSTREAM")
            for n in 1, 2, 3:
                back("XADD", key, f"{n}-1", "n", n)
            old("XDEL", key, "1-1", "3-1")
            try:
                if not finish_with(REDIS_URL, BACK_URL, key, step,
                                   lambda: back("XADD", key, "9-1", "from", "a client")):
                    break
            except Exception as error:
                self.assertRegex(str(error), f"{REFUSAL}|smaller than")
            self.assertEqual(len(back("XRANGE", key, "9-1", "9-1")), 1, f"at request {step}")
        self.assertGreater(step, 30)

    def test_entries_of_the_source_beyond_the_marker_are_accepted(self) -> None:
        """A producer writes to both servers, two runs overlap, or 0.13.0 has begun the copy."""
        for (target, url), marker in itertools.product(TARGETS, ["2-1", "1-1", "0-0"]):
            key = f"{self.key}:{url}:{marker}"
            self.fill(key, 1, 2)
            self.run_script(url, key)
            self.fill(key, 3)
            target("XADD", key, "3-1", "n", 3)
            target("XGROUP", "SETID", key, MARKER, marker)
            self.assertIn("moved", self.run_script(url, key, "--finish"))
            self.assertEqual(state(target, key), state(old, key))

    def test_entry_of_a_client_stays_if_a_page_passes_it(self) -> None:
        """It arrives just before the page is written, and the script may be killed just after."""
        tool = runpy.run_path(SCRIPT)
        for (target, url), killed in itertools.product(TARGETS, [False, True]):
            key = f"{self.key}:{url}:{killed}"
            self.fill(key, 1)
            self.run_script(url, key)
            self.fill(key, 3)
            source, copy = tool["Server"](REDIS_URL), tool["Server"](url)

            def overtaken(commands, transaction=copy.transaction):
                if commands[-1][0] != "XADD":
                    return transaction(commands)
                target("XADD", key, "2-1", "from", "a client")
                replies = transaction(commands)
                if killed:
                    raise Killed
                return replies

            copy.transaction = overtaken
            with self.assertRaises(Killed if killed else tool["MigrationError"]):
                tool["Migration"](source, copy, key.encode()).run(False)
            self.assertIn(REFUSAL, self.run_script(url, key, "--finish", status=1))
            self.assertEqual(target("XLEN", key), 3)

    def test_group_that_has_read_keeps_its_progress(self) -> None:
        for (target, url), mode in itertools.product(TARGETS, [[], ["NOACK"]]):
            key = f"{self.key}:{url}:{mode}"
            self.fill(key, 1, 2, 3)
            old("XGROUP", "CREATE", key, "billing", 0)
            self.run_script(url, key)
            target("XGROUP", "CREATE", key, "billing", 0)
            read = ("XREADGROUP", "GROUP", "billing", "w", *mode, "STREAMS", key, ">")
            self.assertTrue(target(*read))
            self.assertIn("'billing' has read from the unfinished copy",
                          self.run_script(url, key, "--finish", status=1))
            self.assertFalse(target(*read))

    def test_groups_declared_in_advance_stay(self) -> None:
        self.fill(self.key, 1, 2, 3)
        old("XGROUP", "CREATE", self.key, "billing", 0)
        old("XREADGROUP", "GROUP", "billing", "w", "COUNT", 2, "STREAMS", self.key, ">")
        old("XACK", self.key, "billing", "1-1")
        self.run_script(PORT_URL, self.key)
        with psycopg.connect(CONNINFO, autocommit=True) as connection:
            for group in "billing", "audit":
                connection.execute("SELECT stream.xgroup_declare(%s::text, %s, %s)",
                                   [self.key, group, '{"max_deliveries": 7}'])
            self.assertIn("moved", self.run_script(PORT_URL, self.key, "--finish"))
            self.assertEqual(
                connection.execute("SELECT grp, max_deliveries, lag, pending FROM stream.groups "
                                   "WHERE stream::text = %s ORDER BY 1", [self.key]).fetchall(),
                [("audit", 7, 3, 0), ("billing", 7, 1, 1)])
        self.assertIn("already moved", self.run_script(PORT_URL, self.key, "--finish"))

    def test_source_may_hide_other_keys(self) -> None:
        self.fill(self.key, 1)
        old("ACL", "SETUSER", "single", "on", ">secret", "+@all", f"~{self.key}")
        run = script(f"unix://single:secret@{SOCKET}?db=0", PORT_URL, self.key, "--finish")
        self.assertIn("moved", run.stdout, run.stderr)
        self.assertNotIn("Symfony", run.stderr)

    def test_symfony_must_show_its_delayed_messages(self) -> None:
        """By default it deletes each message that it has handled, so its stream may be empty."""
        command = f"unix://php:secret@{SOCKET}?db=0", PORT_URL, self.key, "--finish"
        old("ACL", "SETUSER", "php", "on", ">secret", "+@all", f"~{self.key}")
        old("XADD", self.key, "1-1", "message", "{}")
        old("XGROUP", "CREATE", self.key, "workers", 0)
        for _ in "with its message", "empty":
            run = script(*command)
            self.assertEqual(run.returncode, 1, run.stderr)
            self.assertIn("let the source's user read that key", run.stderr)
            old("XDEL", self.key, "1-1")
        old("ACL", "SETUSER", "php", f"~{self.key}__queue")
        self.assertIn("moved", script(*command).stdout)

    def test_delayed_messages_are_found_on_another_node(self) -> None:
        """The port plays both nodes, and the first connection is redirected."""
        call, asked = redis.Redis.execute_command, []

        def as_node(client, *command):
            if command == ("TYPE", self.key.encode() + b"__queue"):
                asked.append(client)
                if len(asked) == 1:
                    raise redis.ResponseError(f"MOVED 1 127.0.0.1:{PORT}")
            return call(client, *command)

        port("XADD", self.key, "1-1", "n", 1)
        port("ZADD", self.key + "__queue", 1, "later")
        arguments = [SCRIPT, PORT_URL, BACK_URL, self.key, "--finish"]
        with mock.patch.object(redis.Redis, "execute_command", as_node), \
                mock.patch.object(sys, "argv", arguments), \
                contextlib.redirect_stderr(io.StringIO()) as report:
            self.assertEqual(runpy.run_path(SCRIPT)["main"](), 1)
        self.assertIn("let them come due", report.getvalue())
        self.assertEqual(len(set(map(id, asked))), 2)

    def test_node_of_a_cluster_is_not_taken_for_all_of_it(self) -> None:
        """Only a node's answer to INFO differs."""
        call = redis.Redis.execute_command

        def as_node(client, *command):
            reply = call(client, *command)
            return reply.replace(b":standalone", b":cluster") if "INFO" in command else reply

        self.fill(self.key, 1)
        arguments = [SCRIPT, REDIS_URL, PORT_URL, "--match", self.key, "--finish"]
        with mock.patch.object(redis.Redis, "execute_command", as_node), \
                mock.patch.object(sys, "argv", arguments), \
                self.assertRaisesRegex(SystemExit, "Redis Cluster"):
            runpy.run_path(SCRIPT)["main"]()
        self.assertEqual(port("EXISTS", self.key), 0)

    def test_slow_target_is_awaited(self) -> None:
        """redis-py 8 has a timeout by default.  Here every version gets a short one."""
        from_url = redis.Redis.from_url
        self.fill(self.key, 1)
        with mock.patch.object(redis.Redis, "from_url", lambda url, **options: from_url(
                url, **{"socket_timeout": 0.05, **options})):
            back("CLIENT", "PAUSE", 300)
            finish_with(REDIS_URL, BACK_URL, self.key, None, None)
        self.assertEqual(state(back, self.key), state(old, self.key))

    def test_unfinished_copy_is_healthy(self) -> None:
        self.fill(self.key, int(time.time() - 3600) * 1000)
        self.run_script(PORT_URL, self.key)
        with psycopg.connect(CONNINFO) as connection:
            health = "SELECT grp, status FROM stream.health WHERE stream::text = %s"
            self.assertEqual(connection.execute(health, [self.key]).fetchall(), [(MARKER, "ok")])

    def test_retention_spares_an_unfinished_copy(self) -> None:
        self.fill(self.key, *range(1, 301))
        old("XGROUP", "CREATE", self.key, "billing", 0)
        self.run_script(PORT_URL, self.key)
        with psycopg.connect(CONNINFO, autocommit=True) as connection:
            connection.execute("SELECT stream.xdeclare(%s, %s)",
                               [self.key, '{"maxlen": 100, "maxage": "1s", "refs": "ACKED"}'])
            connection.execute("CALL stream.upkeep()")
            port("XTRIM", self.key, "MAXLEN", 10, "ACKED")
            self.assertEqual(port("XLEN", self.key), 300)
            old("XTRIM", self.key, "MAXLEN", 250)
            self.assertNotIn("starting over", self.run_script(PORT_URL, self.key, "--finish"))
            row = "SELECT length, maxlen FROM stream.streams WHERE stream::text = %s"
            self.assertEqual(connection.execute(row, [self.key]).fetchall(), [(250, 100)])

    def test_copies_of_deleted_streams_are_named(self) -> None:
        def named(*arguments: str, status: int = 0) -> list[str]:
            report = self.run_script(url, "--match", f"{self.key}:*", *arguments, status=status)
            return [line.split("'")[1] for line in report.splitlines() if "no such stream" in line]

        keys = [f"{self.key}:{n}" for n in range(3)]
        for target, url in TARGETS:
            for key in keys:
                self.fill(key, 1)
            target("XADD", f"{self.key}:no copy", "*", "n", 1)
            self.assertEqual(named(), [])
            old("DEL", *keys[:2])
            self.assertEqual(named("--finish"), keys[:2])
            old("DEL", keys[2])
            self.assertEqual(named("--finish", status=1), keys[:2])
            self.assertEqual(target("EXISTS", *keys), 3)

    def test_target_may_refuse_the_search_for_them(self) -> None:
        """Its user may not SCAN, or may not look at another key that matches."""
        for user, rules in ("blind", ["-scan", "~*"]), ("narrow", [f"~{self.key}:narrow"]):
            key = f"{self.key}:{user}"
            back("ACL", "SETUSER", user, "on", ">secret", "+@all", *rules)
            back("XADD", f"{key} foreign", "*", "n", 1)
            self.fill(key, 1)
            report = self.run_script(f"unix://{user}:secret@{SOCKET}?db=1",
                                     "--match", f"{key}*", "--finish")
            self.assertIn("moved", report)
            self.assertNotIn("warning", report)


unittest.main(argv=sys.argv[:1] + sys.argv[5:])
