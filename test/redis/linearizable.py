"""Checks that short histories of concurrent Redis clients are linearizable.

Clients of two roles share two streams and a string.  They send single commands, blocks and
pipelines.  A history passes if some order of its commands and blocks, which keeps each client's
order and that of requests that do not overlap, gives the same replies in a sequential model.
"""

import argparse
import itertools
import random
import select
import sys
from collections import deque
from dataclasses import dataclass
from typing import NamedTuple

import redis

STREAMS = "one", "two"
STRING = "string"
CLIENTS = 6
REQUESTS = 4        # of each client in one history


class Stream(NamedTuple):
    entries: tuple = ()         # (id, value)
    last: tuple = (0, 0)
    cursor: tuple | None = None     # of the group; None: there is none
    pending: frozenset = frozenset()


@dataclass
class Operation:
    """A command or a block.  The times are positions in the order of all sends and receives."""

    commands: list
    is_block: bool
    sent: int = 0
    received: int = 0
    replies: list | None = None


def parse_id(text):
    return tuple(map(int, text.split("-")))


def simplify(reply):
    """Entries become (id, value), and errors their code."""
    if isinstance(reply, Exception):
        return str(reply).split()[0]
    if not isinstance(reply, list):
        return reply
    if len(reply) == 2 and isinstance(reply[1], list) and reply[1][:1] == ["v"]:
        return parse_id(reply[0]), reply[1][1]
    return tuple(simplify(item) for item in reply)


def apply_to_group(stream, command):
    name = command[0]
    if stream is None or stream.cursor is None:
        return stream, 0 if name == "XACK" else "NOGROUP"
    if name == "XPENDING":
        return stream, len(stream.pending)
    if name == "XACK":
        acked = stream.pending & {parse_id(command[3])}
        return stream._replace(pending=stream.pending - acked), len(acked)
    new = tuple(entry for entry in stream.entries if entry[0] > stream.cursor)[:1]
    if not new:
        return stream, None
    return (stream._replace(cursor=new[0][0], pending=stream.pending | {new[0][0]}),
            ((command[-2], new),))


def apply_to_stream(stream, command, reply):
    """Returns the stream, None if it is missing, and the right reply."""
    name, existing = command[0], stream or Stream()
    if name == "XADD":
        if not str(reply)[0].isdigit() or parse_id(reply) <= existing.last:
            return stream, "a higher id"
        entries = (*existing.entries, (parse_id(reply), command[-1]))
        kept = command[3] if command[2] == "MAXLEN" else len(entries)
        return existing._replace(entries=entries[-kept:], last=parse_id(reply)), reply
    if name == "XTRIM":
        removed = max(len(existing.entries) - command[3], 0)
        return stream and stream._replace(entries=stream.entries[removed:]), removed
    if name == "XGROUP":
        if existing.cursor is not None:
            return stream, "BUSYGROUP"
        return existing._replace(cursor=(0, 0)), "OK"
    if name == "DEL":
        return None, int(stream is not None)
    reads = {"XLEN": len(existing.entries), "XRANGE": existing.entries,
             "XREVRANGE": existing.entries[-1:], "EXISTS": int(stream is not None)}
    return (stream, reads[name]) if name in reads else apply_to_group(stream, command)


def apply(state, command, reply):
    """state maps keys to values.  Changes it, and returns whether the reply is right."""
    name = command[0]
    keys = [word for word in command if word in state]
    if name == "XREAD":
        found = tuple((key, state[key].entries)
                      for key in keys if state[key] and state[key].entries)
        return reply == (found or None)
    before = state[keys[0]]
    if keys[0] in STREAMS:
        state[keys[0]], right = apply_to_stream(before, command, reply)
        return right == (reply[0] if name == "XPENDING" and isinstance(reply, tuple) else reply)
    state[STRING], right = {"SET": (command[-1], "OK"), "GET": (before, before),
                            "GETDEL": (None, before), "DEL": (None, int(before is not None))}[name]
    return reply == right


def is_linearizable(history):
    """history has a list of operations for each client."""
    keys = (*STREAMS, STRING)
    start = (0,) * len(history), (None,) * len(keys)
    seen, stack = {start}, [start]
    while stack:
        positions, values = stack.pop()
        heads = {n: history[n][at] for n, at in enumerate(positions) if at < len(history[n])}
        if not heads:
            return True
        first_reply = min(operation.received for operation in heads.values())
        for n, operation in heads.items():
            state = dict(zip(keys, values))
            if operation.sent < first_reply and all(
                    apply(state, *pair) for pair in zip(operation.commands, operation.replies)):
                node = ((*positions[:n], positions[n] + 1, *positions[n + 1:]),
                        tuple(state.values()))
                if node not in seen:
                    seen.add(node)
                    stack.append(node)
    return False


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.values = (f"v{n}" for n in itertools.count())
        self.ids = ["0-1"]      # that were added or delivered; an XACK may overtake the delivery
        # docs/redis.md lists the race of XREADGROUP with a trimming XADD as a difference.
        self.has_groups = self.random.random() < 0.6
        self.only_consumes = self.has_groups and self.random.random() < 0.5

    def first_request(self):
        """Gives the consumers a backlog."""
        key = STREAMS[0]
        commands = [["XGROUP", "CREATE", key, "g", 0, "MKSTREAM"],
                    *(["XADD", key, "*", "v", next(self.values)] for _ in range(8))]
        return Operation(commands if self.only_consumes else [], True)

    def command(self):
        pick = self.random.choice
        key = STREAMS[0] if self.only_consumes else pick(STREAMS)
        add = ["XADD", key, "*", "v", next(self.values)]
        read = ["XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", key, ">"]
        ack = ["XACK", key, "g", pick(self.ids[-9:])]
        if self.only_consumes:
            return pick([read, read, ack, ack, ack, add, ["XLEN", key], ["XPENDING", key, "g"]])
        choices = [
            add, add, add, ["XLEN", key], ["XRANGE", key, "-", "+"],
            ["XREVRANGE", key, "+", "-", "COUNT", 1], ["XTRIM", key, "MAXLEN", pick([0, 1])],
            pick([["XREAD", "STREAMS", *STREAMS, 0, 0], ["XREAD", "BLOCK", 1, "STREAMS", key, 0]]),
            pick([["DEL", key], ["EXISTS", key]]),
            pick([["SET", STRING, next(self.values)], ["GET", STRING], ["GETDEL", STRING]])]
        if self.has_groups:
            choices += [read, read, ["XGROUP", "CREATE", key, "g", 0, "MKSTREAM"], ack,
                        ["XPENDING", key, "g"]]
        else:
            choices += [[*add[:2], "MAXLEN", pick([1, 2]), *add[2:]]] * 2
        return pick(choices)

    def block(self):
        key, other = self.random.sample(STREAMS, 2)
        add = ["*", "v", next(self.values)]
        return self.random.choice([
            [["XRANGE", key, "-", "+"], ["XTRIM", key, "MAXLEN", 0]],
            [["XRANGE", key, "-", "+"], ["DEL", key]], [["GET", STRING], ["DEL", STRING]],
            [["DEL", key], ["XADD", key, *add]],
            [["XTRIM", key, "MAXLEN", 0], ["XADD", other, *add]],
            *([self.command() for _ in range(size)] for size in (2, 3, 4))])

    def request(self):
        blocks = 0 if self.only_consumes else 0.3
        return [Operation(self.block(), True) if self.random.random() < blocks
                else Operation([self.command()], False)
                for _ in range(self.random.choice([1, 1, 2, 3]))]


def read_reply(connection):
    try:
        return simplify(connection.read_response())
    except redis.ResponseError as error:
        return simplify(error)


def send(connection, request, time):
    commands = []
    for operation in request:
        operation.sent = time
        commands += ([["MULTI"], *operation.commands, ["EXEC"]] if operation.is_block
                     else operation.commands)
    connection.send_packed_command(connection.pack_commands(commands))


def receive(connection, operation, generator):
    for _ in range(len(operation.commands) + 1 if operation.is_block else 0):
        read_reply(connection)
    reply = read_reply(connection)
    if operation.is_block and not isinstance(reply, tuple):
        sys.exit(f"EXEC has answered {reply} to {operation.commands}")
    operation.replies = list(reply) if operation.is_block else [reply]
    for command, result in zip(operation.commands, operation.replies):
        if command[0] == "XREADGROUP" and isinstance(result, tuple):
            generator.ids.append("%d-%d" % result[0][1][0][0])
        elif command[0] == "XADD" and result[0].isdigit():
            generator.ids.append(result)


def record(connections, seed):
    """Each client sends its next request as soon as it has all replies to the last."""
    generator, clock = Generator(seed), itertools.count()
    history = [[] for _ in connections]
    unanswered = [deque() for _ in connections]
    left = [REQUESTS] * len(connections)
    connections[0].send_command("DEL", *STREAMS, STRING)
    connections[0].read_response()
    first = generator.first_request()
    send(connections[0], [first], next(clock))
    receive(connections[0], first, generator)
    first.received = next(clock)
    history[0].append(first)
    while any(left) or any(unanswered):
        for n, connection in enumerate(connections):
            if left[n] and not unanswered[n]:
                left[n] -= 1
                unanswered[n] += generator.request()
                history[n] += unanswered[n]
                send(connection, unanswered[n], next(clock))
        waiting = [n for n, operations in enumerate(unanswered) if operations]
        ready = [n for n in waiting if connections[n].can_read()]
        if not ready:
            select.select([connections[n]._sock for n in waiting], [], [], 1)
        for n in ready:
            operation = unanswered[n].popleft()
            receive(connections[n], operation, generator)
            operation.received = next(clock)
    return history


def connect(options, number):
    settings = {"decode_responses": True, "socket_timeout": 120}
    if options.redis:
        return redis.UnixDomainSocketConnection(options.redis, **settings)
    return redis.Connection(
        "127.0.0.1", options.port, username=options.roles[number % len(options.roles)],
        password="secret", **settings)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    server = parser.add_mutually_exclusive_group(required=True)
    server.add_argument("--port", type=int, help="of the port, on 127.0.0.1")
    server.add_argument("--redis", help="the Unix socket of a scratch Redis")
    parser.add_argument("--roles", nargs="+", help='with the password "secret"')
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--histories", type=int, required=True)
    options = parser.parse_args()

    connections = [connect(options, n) for n in range(CLIENTS)]
    failed = []
    for seed in range(options.seed, options.seed + options.histories):
        history = record(connections, seed)
        if not is_linearizable(history):
            failed.append(history)
    for n, operations in enumerate(failed[0] if failed else []):
        for operation in operations:
            print(f"client {n}: {operation}", file=sys.stderr)
    print(f"{options.histories - len(failed)} of {options.histories} histories are linearizable")


if __name__ == "__main__":
    main()
