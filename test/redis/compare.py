"""Sends the same random commands to the port and to a Redis server, and compares the replies.

Commands go singly, in pipelines and in MULTI.  Redis 8.8 gets all; 7.0 and Valkey get those of 7.0.
With --clients, several do so at once, each on streams of its own.
The generator avoids, or normalize() removes, only what docs/redis.md lists as different and what
depends on the clock.  Ids lie in the far future, so that both servers generate the same.
"""

import argparse
import hashlib
import random
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

from redis.lock import Lock

BASE_MS = 9_000_000_000_000
HOUR_MS = 3_600_000
KEYS = ["a", "b", "c\r\n+OK"]
GROUPS = ["g", "h"]
CONSUMERS = ["x", "y", "z\n"]
VALUES = ["", "0", "-1", "007", "9223372036854775808", "v", "\0\xff\r\n", "w" * 70, "w" * 5000]
# XADD ignores side keys, so these have names of their own.
SIDE_KEYS = ["s", "t", "u\n"]
MEMBERS = VALUES + ["w" * 128, "w" * 129, *("w" * 200 + end for end in "abcd")]
SCORES = [0, 1, 1, 1, "1.5", "-0.25", "1e3", 1700000000123, "inf", "-inf", "+inf"]
RELEASE_DIGEST = hashlib.sha1(Lock.LUA_RELEASE_SCRIPT.encode()).hexdigest()
ROUND_COMMANDS = 300
PATIENCE_SECONDS = 120


class Connection:
    def __init__(self, sock):
        sock.settimeout(PATIENCE_SECONDS)
        self.sock = sock
        self.file = sock.makefile("rb")

    def read(self):
        """A reply as (type, value)."""
        line = self.file.readline()
        if not line:
            sys.exit("a server closed the connection")
        kind, rest = chr(line[0]), line[1:-2]
        if kind in "+-_," or (kind in "$*" and rest == b"-1"):
            return kind, rest
        if kind == ":":
            return kind, int(rest)
        if kind in "$=":
            return kind, self.file.read(int(rest) + 2)[:-2]
        return kind, [self.read() for _ in range(int(rest) * (2 if kind == "%" else 1))]

    def pipeline(self, commands):
        out = []
        for command in commands:
            args = [str(arg).encode("latin1") for arg in command]
            out += [b"*%d\r\n" % len(args)] + [b"$%d\r\n%s\r\n" % (len(a), a) for a in args]
        self.sock.sendall(b"".join(out))
        return [self.read() for _ in commands]


class PeerConnection(Connection):
    def pipeline(self, commands):
        """Valkey 9.1.0 can hang if part of a command arrives behind one that blocks."""
        replies = []
        for end, command in enumerate(commands, 1):
            if "BLOCK" in command or end == len(commands):
                replies += super().pipeline(commands[len(replies):end])
        return replies


class Generator:
    """Each gen_ method returns a list of commands that are sent together."""

    def __init__(self, seed, peer, prefix):
        self.prefix = prefix
        self.random = random.Random(seed)
        self.modern = modern = peer == "Redis 8.8"
        # With a negative offset, Redis returns no members.  Valkey does, if the set is a skiplist.
        self.least_offset = 0 if peer == "Valkey" else -1
        self.top = 0
        self.rewinding = False
        self.in_multi = False
        # Redis' DELREF trim misses the pending entries of what was deleted with KEEPREF before.
        self.trims_delref = modern and self.random.random() < 0.3
        weights = dict(
            add=14, add_auto=12, trim=2, delete=3, range=4, read=3, read_group=10, ack=6, claim=4,
            autoclaim=4, pending=4, xgroup=5, xinfo=5, setid=1, keys=3, expire=2, malformed=2,
            string=4, hash=2, zset=7, side_key=3, side_malformed=1)
        if modern:
            weights.update(delex=3, nack=2, read_claim=2, idmp=3)
        if prefix:      # mostly commands that can share a transaction with other clients'
            weights.update(add=40, add_auto=40, ack=25, delete=10, read_next=30)
        self.kinds = [getattr(self, "gen_" + name) for name in weights]
        self.weights = list(weights.values())

    def next(self):
        return self.random.choices(self.kinds, self.weights)[0]()

    def pick(self, *choices):
        return self.random.choice(choices)

    def maybe(self, *args, odds=0.3):
        return list(args) if self.random.random() < odds else []

    def key(self):
        return self.prefix + self.random.choices(KEYS, [6, 2, 1])[0]

    def group(self):
        return self.random.choices(GROUPS, [3, 1])[0]

    def consumer(self):
        return self.random.choice(CONSUMERS)

    def id(self):
        ms = BASE_MS + max(0, self.top + 1 - int(self.random.expovariate(0.15)))
        return self.pick(f"{ms}", f"{ms}-0", f"{ms}-0", f"{ms}-1", f"{ms}-2")

    def ids(self):
        return [self.id() for _ in range(self.random.randint(1, 6))]

    def id_list(self):
        ids = self.ids()
        return ["IDS", len(ids), *ids]

    def bound(self, open_end):
        return self.pick(open_end, open_end, self.id(), "(" + self.id())

    def fields(self):
        return [item for _ in range(self.random.randint(1, 3))
                for item in (self.pick("f", "f", "g", ""), self.random.choice(VALUES))]

    def refs(self, trims=False):
        if self.trims_delref:
            return [self.pick("DELREF", "ACKED")]
        return self.maybe(self.pick("KEEPREF", "ACKED", "KEEPREF" if trims else "DELREF"),
                          odds=0.7 * self.modern)

    def trim(self):
        """What "~" removes depends on the layout of nodes, and in Redis so does MAXLEN ACKED."""
        refs = self.refs(trims=True)
        length = 0 if refs == ["ACKED"] else self.random.randint(0, 25)
        return self.pick(["MAXLEN", *self.maybe("="), length], ["MINID", self.id()],
                         ["MAXLEN", "~", 10000, "LIMIT", 5]) + refs

    def append_trim(self):
        """The port's XADD spares the entries of a rewind that has not committed."""
        trim = self.maybe(*self.trim(), odds=0.1)
        return [] if self.rewinding else trim

    def count(self):
        return self.maybe("COUNT", self.random.randint(0, 5), odds=0.7)

    def gen_add(self):
        self.top += self.pick(0, 1, 1, 1)
        ms = BASE_MS + self.top
        return [["XADD", self.key(), *self.maybe("NOMKSTREAM", odds=0.1),
                 *self.append_trim(),
                 self.pick(ms, f"{ms}-*", f"{ms}-*", f"{ms}-1"), *self.fields()]]

    def gen_add_auto(self):
        return [["xadd", self.key(), "NOMKSTREAM", *self.append_trim(), "*", *self.fields()]
                for _ in range(self.random.randint(1, 3))]

    def gen_idmp(self):
        option = self.pick(["IDMP", self.pick("p", "q"), self.random.randint(1, 9)],
                           ["IDMPAUTO", "p"])
        pairs = self.random.sample([["f", 1], ["g", 2], ["f", 2]], 2)
        return [["XADD", self.key(), "NOMKSTREAM", *option, "*", *pairs[0], *pairs[1]]]

    def gen_trim(self):
        return [["XTRIM", self.key(), *self.trim()]]

    def gen_delete(self):
        return self.gen_delex() if self.trims_delref else [["XDEL", self.key(), *self.ids()]]

    def gen_delex(self):
        refs = self.refs()
        acks = self.pick(True, False)
        return [(["XACKDEL", self.key(), self.group()] if acks else ["XDELEX", self.key()])
                + refs + self.id_list()]

    def gen_range(self):
        low, high = self.bound("-"), self.bound("+")
        return [self.pick(["XRANGE", self.key(), low, high] + self.count(),
                          ["XREVRANGE", self.key(), high, low] + self.count(),
                          ["XLEN", self.key()])]

    def streams(self, *positions):
        keys = list(dict.fromkeys([self.key(), *self.maybe(self.key())]))
        return ["STREAMS", *keys, *(self.pick(*positions) for _ in keys)]

    def gen_read(self):
        return [["XREAD", *self.count(), *self.maybe("BLOCK", 1, odds=0.05),
                 *self.streams(0, "$", self.id(), self.id(), "+" if self.modern else 0)]]

    def with_consumer(self, keys, group, consumer, command):
        """Redis 7.0 creates a consumer only when it delivers something."""
        if self.modern:
            return [command]
        return [["XGROUP", "CREATECONSUMER", key, group, consumer] for key in keys] + [command]

    def gen_read_group(self):
        group, consumer = self.group(), self.consumer()
        streams = self.streams(">", ">", ">", 0, self.id())
        return self.with_consumer(streams[1:1 + len(streams) // 2], group, consumer, [
            "XREADGROUP", "GROUP", group, consumer, *self.count(),
            *self.maybe("NOACK", odds=0.1), *self.maybe("BLOCK", 1, odds=0.05), *streams])

    def gen_read_next(self):
        key, group, consumer = self.key(), self.group(), self.consumer()
        read = ["XREADGROUP", "GROUP", group, consumer, "COUNT", self.pick(1, 3),
                *self.maybe("BLOCK", 1, odds=0.1), "STREAMS", key, ">"]
        return self.with_consumer([key], group, consumer, read)

    def gen_read_claim(self):
        """Without COUNT, because Redis claims the oldest first and the port the lowest id.

        After a plain read, because Redis returns an entry twice if it is both pending and new.
        """
        key, read = self.key(), ["XREADGROUP", "GROUP", self.group(), self.consumer()]
        return [[*read, "STREAMS", key, ">"], ["XADD", key, "NOMKSTREAM", "*", "f", "v"],
                [*read[:3], self.consumer(), "CLAIM", self.pick(0, HOUR_MS), "STREAMS", key, ">"]]

    def gen_ack(self):
        return [["XACK", self.key(), self.group(), *self.ids()]]

    def gen_nack(self):
        """The entries are claimed again, because only the port gives them to plain readers."""
        key, group, ids = self.key(), self.group(), self.id_list()
        return [["XNACK", key, group, self.pick("SILENT", "FAIL", "FATAL"), *ids,
                 *self.maybe("RETRYCOUNT", 3), *self.maybe("FORCE")],
                ["XPENDING", key, group, "-", "+", 100],
                ["XCLAIM", key, group, self.consumer(), HOUR_MS, *ids[2:], "RETRYCOUNT", 1]]

    def gen_claim(self):
        key, group, consumer = self.key(), self.group(), self.consumer()
        return self.with_consumer([key], group, consumer, [
            "XCLAIM", key, group, consumer, self.pick(0, 0, HOUR_MS), *self.ids(),
            *self.maybe("IDLE", 2 * HOUR_MS), *self.maybe("RETRYCOUNT", self.pick(-1, 0, 7)),
            *self.maybe("FORCE"), *self.maybe("JUSTID"), *self.maybe("LASTID", self.id(), odds=.1)])

    def gen_autoclaim(self):
        key, group, consumer = self.key(), self.group(), self.consumer()
        return self.with_consumer([key], group, consumer, [
            "XAUTOCLAIM", key, group, consumer, self.pick(0, HOUR_MS), self.bound("-"),
            *self.maybe("COUNT", self.random.randint(1, 4), odds=0.8), *self.maybe("JUSTID")])

    def gen_pending(self):
        rows = [*self.maybe("IDLE", HOUR_MS), self.bound("-"), self.bound("+"),
                self.random.randint(0, 20), *self.maybe(self.consumer())]
        return [["XPENDING", self.key(), self.group(), *self.maybe(*rows, odds=0.7)]]

    def gen_xgroup(self):
        key, group = self.key(), self.group()
        commands = self.random.choices([
            [["XGROUP", "CREATE", key, group, self.pick(0, "$", self.id())]],
            [["XGROUP", "CREATE", key, group, 0, "MKSTREAM"], ["XADD", key, BASE_MS, "f", "v"]],
            [["XGROUP", "SETID", key, group, self.pick(0, "-", "$", self.id())]],
            [["XGROUP", "CREATECONSUMER", key, group, self.consumer()]],
            [["XGROUP", "DELCONSUMER", key, group, self.consumer()]],
            [["XGROUP", "DESTROY", key, group]],
        ], [4, 4, 2, 1, 2, 0.5])[0]
        self.rewinding |= commands[0][1] == "SETID"
        return commands

    def gen_xinfo(self):
        return [["XINFO", *self.pick(
            ["STREAM", self.key()], ["STREAM", self.key(), "FULL", *self.count()],
            ["GROUPS", self.key()], ["CONSUMERS", self.key(), self.group()])]]

    def gen_setid(self):
        """After a deletion, Redis 7.0 lowers the last id too far, and the port not in MULTI.

        Only the port rewinds the groups with it, so they are moved on both servers.
        """
        raises = self.in_multi or not self.modern
        last = f"{BASE_MS + self.top + 1}-99" if raises else self.id()
        self.top += 2 * raises
        key = self.key()
        return [["XSETID", key, last, *self.maybe("ENTRIESADDED", self.pick(1, 1000))],
                *(["XGROUP", "SETID", key, group, "$"] for group in GROUPS if not raises)]

    def gen_keys(self):
        key, other = self.key(), self.key()
        lists = 0 if self.prefix else 1     # they would show the other clients' streams
        command = self.random.choices([
            ["EXISTS", key, other], ["TYPE", key], ["DBSIZE"], ["GET", key],
            ["KEYS", self.pick("*", "[a-b]", "?", "[^a]*")], ["RENAMENX", key, other],
            ["RENAME", key, other], ["DEL", key], ["COPY", key, other, *self.maybe("REPLACE")],
        ], [1, 1, lists, 1, lists, 1, 0.5, 0.3, 1])[0]
        # The port lists streams only.
        return [["DEL", *SIDE_KEYS]] * (command[0] in ("DBSIZE", "KEYS")) + [command]

    def side_key(self, usual):
        """Now and then a key that probably has another type."""
        return self.prefix + self.pick(*[SIDE_KEYS[usual]] * 20, *SIDE_KEYS)

    def members(self, values):
        return [item for _ in range(self.random.randint(1, 4))
                for item in (self.random.choice(values), self.random.choice(MEMBERS))]

    def gen_string(self):
        key, value = self.side_key(0), self.pick("", "\0\xff", "w" * 5000)
        store = ["SET", key, value, *self.maybe(self.pick("NX", "xx"), odds=0.6),
                 *self.maybe(self.pick("EX", "PX"), HOUR_MS)]
        return [self.pick(store, store, ["GET", key], ["GETDEL", key],
                          ["EVALSHA", RELEASE_DIGEST, 1, key, value])]

    def gen_hash(self):
        key = self.side_key(1)
        return [self.pick(["HSET", key, *self.members(MEMBERS)], ["HGETALL", key])]

    def gen_zset(self):
        key = self.side_key(2)
        low, high = (self.pick(end, end, self.pick("", "(") + str(self.random.choice(SCORES)))
                     for end in ("-inf", "+inf"))
        limit = self.maybe("LIMIT", self.random.randint(self.least_offset, 3),
                           self.random.randint(-1, 4))
        return [self.random.choices([
            ["ZADD", key, *self.maybe("NX"), *self.members(SCORES)], ["ZCARD", key],
            ["ZCOUNT", key, low, high], ["ZPOPMIN", key, *self.maybe(self.random.randint(0, 4))],
            ["ZRANGEBYSCORE", key, low, high, *self.maybe("WITHSCORES", odds=0.5), *limit],
            ["ZREM", key, *self.members(MEMBERS)],
        ], [4, 1, 1, 2, 3, 1])[0]]

    def gen_side_key(self):
        key = self.prefix + self.random.choice(SIDE_KEYS)
        condition = self.maybe(self.pick("NX", "XX", "GT", "LT"), odds=0.6)
        deadline = ["PEXPIREAT", key, BASE_MS + self.random.randint(0, 3), *condition]
        return self.pick(
            [["EXISTS", key, self.key(), key]], [["TYPE", key]], [["UNLINK", key, key]],
            [deadline], [["PERSIST", key], deadline, ["PEXPIRETIME", key]], [["LLEN", key]],
            [["EXPIRE", key, self.pick(-1, HOUR_MS), *self.maybe(self.pick("NX", "XX"))]])

    def gen_side_malformed(self):
        key = self.prefix + self.random.choice(SIDE_KEYS)
        junk = self.pick("x", "nan", "1 ", "1.5.", "((1", "-")
        return [self.pick(
            ["SET", key, "v", "NX", "XX"], ["SET", key, "v", "EX", 1, "PX", 1],
            ["SET", key, "v", "PXAT", 1, "PX", 1], ["SET", key, "v", "EXAT", self.pick(0, 2**62)],
            ["SET", key, "v", "EX", self.pick(junk, 0, -1, 2**63 - 1)], ["SET", key, "v", "PX"],
            ["HSET", key, "f", "v", "g"], ["ZADD", key, 1, "m", junk, "n"], ["ZADD", key, "NX", 1],
            ["ZADD", key, self.pick("", " 1", "1e999"), "m"], ["ZCOUNT", key, junk, 1],
            ["ZRANGEBYSCORE", key, 0, 1, "LIMIT", junk, 1], ["ZRANGEBYSCORE", key, 0, 1, junk],
            ["ZPOPMIN", key, self.pick(junk, -1)], ["ZPOPMIN", key, 1, 1], ["FLUSHDB", junk],
            ["HSET", "fixed", "f", "v"], ["ZADD", "fixed", 1, "m"], ["ZPOPMIN", "fixed"],
            ["GETDEL", "fixed"], ["GET", "a\0b"])]

    def gen_expire(self):
        key = self.key()
        condition = self.maybe(self.pick("NX", "XX", "GT", "LT"), odds=0.6)
        return [self.random.choices([
            ["PEXPIREAT", key, BASE_MS + self.random.randint(0, 3000), *condition],
            ["EXPIREAT", key, BASE_MS // 1000 + 1, *condition], ["EXPIRE", key, -1, *condition],
            ["PERSIST", key], ["EXPIRETIME", key], ["PEXPIRETIME", key],
        ], [3, 1, 0.2, 1, 2, 2])[0]]

    def gen_malformed(self):
        """On a stream and group that exist, since either server may report those first."""
        junk = self.pick("x", "", "-1", "1.5", "(", "1-", "1-1-1", "18446744073709551616", "*")
        return [self.pick(
            ["XADD", "fixed", "MAXLEN", junk, "*", "f", "v"], ["XADD", "fixed", "*", "f", "v", "w"],
            ["XADD", "fixed", "MINID", junk, "*", "f", "v"], ["XADD", "fixed", "0-0", "f", "v"],
            ["XADD", "fixed", "LIMIT", self.pick(0, 1), "*", "f", "v"],
            ["XADD", "fixed", "MAXLEN", 1, "MINID", 1, "*", "f", "v"],
            ["XTRIM", "fixed", "MAXLEN", 1, "LIMIT", 1], ["XTRIM", "fixed", "LIMIT", 0],
            ["XTRIM", "fixed", junk, 1], ["XRANGE", "fixed", junk, "+"],
            ["XRANGE", "fixed", "-", "(0-0"], ["XRANGE", "fixed", "-", "+", "COUNT", junk],
            ["XRANGE", "fixed", "-", "+", junk], ["XDEL", "fixed", junk],
            ["XREAD", "BLOCK", junk, "STREAMS", "fixed", 0], ["XREAD", "STREAMS", "fixed", junk],
            [self.pick("EXISTS", "DEL"), "a\0b", "k" * 513], ["TYPE", "a\0b"],
            ["XREAD", "NOACK", "STREAMS", "fixed", 0], ["XREAD", "STREAMS", "fixed", ">"],
            ["XREADGROUP", "COUNT", 1, "NOACK", "STREAMS", "fixed", ">"],
            ["XACK", "fixed", "g", junk], ["XCLAIM", "fixed", "g", "x", 0, 1, junk],
            ["XCLAIM", "fixed", "g", "x", junk, 1],
            ["XCLAIM", "fixed", "g", "x", 0, 1, "TIME", junk],
            ["XAUTOCLAIM", "fixed", "g", "x", 0, 0, "COUNT", junk],
            ["XPENDING", "fixed", "g", "-", "+"], ["XPENDING", "fixed", "g", "IDLE", 1, "-", "+"],
            ["XGROUP", "CREATE", "fixed", "new", junk], ["XGROUP", "SETID", "fixed", "g", 0, junk],
            ["XGROUP", "SETID", "fixed", "g", 0, "ENTRIESREAD", -2],
            ["XINFO", "STREAM", "fixed", junk], ["XSETID", "fixed", 1, "ENTRIESADDED", junk],
            ["EXPIRE", "fixed", 9, "NX", "GT"], ["EXPIRE", "fixed", 2**63 - 1], ["SCAN", 0, junk],
            *([["XNACK", "fixed", "g", "FAIL", "IDS", junk, 1], ["XDELEX", "fixed", "IDS", junk, 1],
               ["XACKDEL", "fixed", "g", "IDS", 2, 1], ["XCFGSET", "fixed", "IDMP-MAXSIZE", junk],
               ["XADD", "fixed", "IDMP", "", "i", "*", "f", "v"],
               ["XREAD", "STREAMS", "fixed", "a", 0],
               ["XREAD", "BLOCK", 2**63 - 1, "STREAMS", "fixed", 0],
               ["XREADGROUP", "GROUP", "g", "x", "CLAIM", junk, "STREAMS", "fixed", ">"]]
              * self.modern))]

    def batch(self):
        """The commands of one round trip."""
        self.rewinding = False
        mode = self.random.choices(["single", "pipeline", "multi"], [4, 2, 1])[0]
        count = 1 if mode == "single" else self.random.randint(2, self.pick(3, 10, 10, 40))
        if mode == "multi":
            return self.block(count)
        return [command for _ in range(count) for command in (
            self.block(self.pick(1, 2, 4)) if self.random.random() < 0.15 else self.next())]

    def block(self, count):
        self.in_multi = True
        commands = [command for _ in range(count) for command in self.next()]
        self.in_multi = False
        return [["MULTI"], *commands, ["EXEC"]]


# Fields of XINFO that depend on the clock or the implementation.  The port's lag is exact, where
# Redis estimates, and it shows the fields of 8.6 and 8.8 only when they are used.
IGNORED_FIELDS = {
    b"radix-tree-keys", b"radix-tree-nodes", b"idle", b"inactive", b"seen-time", b"active-time",
    b"lag", b"entries-read", b"nacked-count", b"idmp-duration", b"idmp-maxsize", b"pids-tracked",
    b"iids-tracked", b"iids-added", b"iids-duplicates"}


def with_hours(row, position):
    kind, items = row
    ms = items[position][1]
    return kind, items[:position] + [ms if ms < 0 else ms // HOUR_MS] + items[position + 1:]


def normalize_info(reply):
    """A map of XINFO."""
    kind, items = reply
    fields = []
    for (_, name), value in zip(items[::2], items[1::2]):
        if name in (b"groups", b"consumers") and value[0] == "*":
            value = [normalize_info(item) for item in value[1]]
        elif name == b"pending" and value[0] == "*":
            value = [row[:-2] + row[-1:] for _, row in value[1]]        # without the time
        if name not in IGNORED_FIELDS:
            fields.append((name, value))
    return kind, fields


def normalize(command, reply):
    kind, value = reply
    if command[0] == "EVALSHA" and kind == "-":
        return value.split(b" script: ")[0]
    if not isinstance(value, list):
        return reply
    if command[0] == "HGETALL":
        return kind, sorted(zip(value[::2], value[1::2]))
    if command[:2] == ["XINFO", "STREAM"]:
        return normalize_info(reply)
    if command[0] == "XINFO":
        return [normalize_info(item) for item in value]
    if command[0] == "KEYS":
        return sorted(value)
    if command[0] == "XPENDING" and len(command) > 3:
        return [with_hours(row, 2) for row in value]
    if command[0] == "XREADGROUP" and "CLAIM" in command:
        entries = value[1] if kind == "%" else value[0][1][1]
        return sorted(with_hours(entry, 2) for entry in entries[1])
    return reply


def results(connection, commands):
    answered, start = [], 0
    for i, (command, reply) in enumerate(zip(commands, connection.pipeline(commands))):
        if command == ["MULTI"]:
            start = i + 1
        if command == ["EXEC"] and reply[0] == "*":
            answered += zip(commands[start:i], reply[1], strict=True)
        else:
            answered.append((command, reply))
    return [(command, normalize(command, reply)) for command, reply in answered]


def first_difference(ours, theirs):
    if isinstance(ours, (list, tuple)) and type(ours) is type(theirs):
        for a, b in zip(ours, theirs):
            if a != b:
                return first_difference(a, b)
    return f"\n port:  {ours}\n Redis: {theirs}"


def run_round(port, redis, seed, peer, prefix):
    """Returns how many commands were compared."""
    generator = Generator(seed, peer, prefix)
    history = [[["DEL", *(prefix + key for key in KEYS + SIDE_KEYS)] if prefix else ["FLUSHDB"]],
               [["XGROUP", "CREATE", "fixed", "g", 0, "MKSTREAM"]]]
    for server in (port, redis):
        server.pipeline([["HELLO", 2 + seed % 2], *history[0], *history[1]])
    while sum(map(len, history)) < ROUND_COMMANDS:
        history.append(generator.batch())
        for ours, theirs in zip(results(port, history[-1]), results(redis, history[-1]),
                                strict=True):
            if ours != theirs:
                for commands in history:
                    print(*(str(command)[:200] for command in commands), "", sep="\n")
                sys.exit(f"round {seed}: {ours[0]}{first_difference(ours, theirs)}")
    return sum(map(len, history))


def peer_of(redis):
    """Which server's commands the peer knows."""
    info, xnack = redis.pipeline([["INFO", "server"], ["COMMAND", "INFO", "XNACK"]])
    if b"valkey_version:" in info[1]:
        return "Valkey"
    return "Redis 8.8" if xnack[1][0][0] == "*" else "Redis 7.0"


def run_client(options, number):
    """Returns how many commands were compared, and with which server."""
    port = Connection(socket.create_connection(("127.0.0.1", options.port)))
    port.pipeline([["AUTH", "app", "secret"]])
    redis = PeerConnection(socket.socket(socket.AF_UNIX))
    redis.sock.connect(options.redis)
    redis.pipeline([["SCRIPT", "LOAD", Lock.LUA_RELEASE_SCRIPT]])
    peer = peer_of(redis)
    prefix = f"{number}:" if options.clients > 1 else ""
    first = options.seed + number * options.rounds
    return sum(run_round(port, redis, first + i, peer, prefix)
               for i in range(options.rounds)), peer


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, required=True, help="of the port, on 127.0.0.1")
    parser.add_argument("--redis", required=True, help="the Unix socket of a scratch Redis")
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--rounds", type=int, required=True)
    parser.add_argument("--clients", type=int, default=1)
    options = parser.parse_args()

    with ThreadPoolExecutor(options.clients) as pool:
        counts = list(pool.map(lambda n: run_client(options, n), range(options.clients)))
    total, peer = sum(count for count, _ in counts), counts[0][1]
    print(f"{total} commands agree with {peer}")


if __name__ == "__main__":
    main()
