"""The actions of features/redis.sql, run with redis-py through the Redis port."""

import contextlib
import json
import time
import uuid
from collections.abc import Iterator

import redis

CROWD = 40          # connections of one session
SLOW_EVERY = 10
RELAYS = 12
IMPATIENT_EVERY = 4
READERS = 6
WIDE = 300          # keys, more than a transaction locks one by one
SCANNED = 20        # names that scan() creates and drops
LOCKERS = ("redis_user", "redis_member")


class WrongReply(redis.RedisError):
    pass


class Calls:
    """Commands in flight on several connections.

    Leaving the block reads the remaining replies, so that no command still runs after an error.
    """

    def __init__(self) -> None:
        self.unread: dict[redis.Connection, int] = {}

    def __enter__(self) -> "Calls":
        return self

    def __exit__(self, *_: object) -> None:
        for connection in list(self.unread):
            with contextlib.suppress(redis.RedisError):
                self.reply(connection)

    def send(self, connection: redis.Connection, *commands: tuple) -> None:
        connection.send_packed_command(connection.pack_commands(commands))
        self.unread[connection] = len(commands)

    def reply(self, connection: redis.Connection):
        """Returns the reply to the last command, or raises the first error."""
        replies = []
        for _ in range(self.unread.pop(connection)):
            try:
                replies.append(connection.read_response())
            except redis.ResponseError as error:
                replies.append(error)
        return without_errors(replies)[-1]

    def refusable_reply(self, connection: redis.Connection):
        """Returns False for TRYAGAIN."""
        try:
            return self.reply(connection)
        except redis.ResponseError as error:
            if not str(error).startswith("TRYAGAIN"):
                raise
            return False


def without_errors(reply):
    """redis-py returns the errors inside EXEC's reply instead of raising them."""
    if isinstance(reply, Exception):
        raise reply
    return [without_errors(item) for item in reply] if isinstance(reply, list) else reply


def entries_of(reply: list | None) -> list:
    return reply[0][1] if reply else []


class Relay:
    """A consumer that moves its entries to another stream and reads more, in one MULTI.

    A crash can forget a delivery.  So this reads its history first whenever its connection may be
    new, which redis-py's pool would hide.
    """

    def __init__(self, connection: redis.Connection, queue: str, consumer: str, random) -> None:
        self.connection = connection
        self.queue = queue
        self.consumer = consumer
        self.random = random
        self.held: list | None = None       # None while unknown
        self.commands: list[tuple] = []

    def read(self, position: str, *options) -> tuple:
        return ("XREADGROUP", "GROUP", "relay", self.consumer, *options,
                "STREAMS", self.queue, position)

    def read_new(self, max_count: int, *options) -> tuple:
        return self.read(">", "COUNT", self.random.randint(1, max_count), *options)

    def send(self, calls: Calls, *commands: tuple) -> None:
        """The commands are one read, or a block."""
        self.commands = list(commands)
        calls.send(self.connection,
                   *(commands if len(commands) == 1 else [("MULTI",), *commands, ("EXEC",)]))

    def send_review(self, calls: Calls, max_count: int) -> None:
        self.send(calls, self.read("0"), self.read_new(max_count))

    def send_move(self, calls: Calls, max_count: int) -> None:
        """The place of the delivery decides whether the block can share a transaction."""
        commands = [command for entry_id, items in self.held for command in (
            ("XADD", f"{self.queue}.relayed", "*", *items),
            ("XACK", self.queue, "relay", entry_id))]
        if self.random.random() < 0.2:
            commands.append(("DBSIZE",))        # makes EXEC use subtransactions
        place = self.random.choice([0, len(commands), self.random.randint(0, len(commands))])
        commands.insert(place, self.read_new(max_count))
        self.send(calls, *commands)

    def receive(self, calls: Calls, locked: bool = False) -> bool:
        """Returns False for TRYAGAIN, after which the consumer must hold what it held before."""
        refusable = locked or self.connection.username == "redis_impatient"
        reply = (calls.refusable_reply if refusable else calls.reply)(self.connection)
        if reply is False:
            return False
        for command, result in zip(self.commands, reply if len(self.commands) > 1 else [reply]):
            if command[0] == "XACK":
                if result != 1:
                    raise WrongReply(f"{command} answered {result}")
                self.held = [entry for entry in self.held if entry[0] != command[-1]]
            elif command == self.read("0"):
                if self.held is not None and sorted(self.held) != sorted(entries_of(result)):
                    raise WrongReply(f"{self.consumer} got {self.held}, but has {result} pending")
                self.held = entries_of(result)
            elif command[0] == "XREADGROUP":
                self.held += entries_of(result)
        return True


class RedisClient:
    """Each action is a method.  execute runs SQL in the session's database."""

    def __init__(self, session, execute, timeout: int) -> None:
        options = session.options
        settings = dict(
            host="127.0.0.1", port=options.redis_port, password="secret",
            db=options.redis_databases.split(",").index(session.database),
            client_name=session.name, decode_responses=True, socket_timeout=timeout)
        self.redis = redis.Redis(username="redis_user", **settings)
        self.consumer = session.name.split("/", 1)[1]       # the same in a restored database
        self.locker = redis.Redis(
            username=LOCKERS[sum(self.consumer.encode()) % len(LOCKERS)], **settings)
        self.session = session
        self.random = session.random
        self.execute = execute
        self.timeout = timeout
        self.crowd = [redis.Connection(username="redis_user", **settings) for _ in range(CROWD)]
        self.impatient = [redis.Connection(username="redis_impatient", **settings)
                          for _ in range(RELAYS // IMPATIENT_EVERY + 1)]
        self.lone_relay = Relay(self.crowd[0], "redis", self.consumer, self.random)
        self.relays = [
            Relay(self.crowd[n] if n % IMPATIENT_EVERY else self.impatient[n // IMPATIENT_EVERY],
                  "blocks", f"{self.consumer}/{n}", self.random) for n in range(RELAYS)]

    def query(self, sql: str, *parameters) -> list[tuple]:
        with self.session.connection.cursor() as cursor:
            cursor.execute(sql, parameters)
            return cursor.fetchall() if cursor.description else []

    @contextlib.contextmanager
    def relaying(self, relays: list[Relay], max_count: int) -> Iterator[list[Relay]]:
        """Yields the relays that know their entries.  After an error, none does."""
        try:
            with Calls() as calls:
                for relay in relays:
                    relay.send_review(calls, max_count)
                ready = [relay for relay in relays if relay.receive(calls)]
            yield ready
        except BaseException:
            for relay in relays:
                relay.held = None
            raise

    def move(self, relays: list[Relay], max_count: int) -> None:
        with self.relaying(relays, max_count) as ready, Calls() as calls:
            for relay in ready:
                relay.send_move(calls, max_count)
            for relay in ready:
                relay.receive(calls)

    def relay(self) -> None:
        self.move([self.lone_relay], 25)

    def relay_together(self) -> None:
        self.move(self.relays, 3)

    @contextlib.contextmanager
    def queue_locked(self) -> Iterator[None]:
        self.execute(f"BEGIN; CALL lock_blocks({self.random.random() < 0.5})")
        try:
            yield
        finally:
            self.execute(self.random.choice(["COMMIT", "ROLLBACK"]))

    def relay_under_lock(self) -> None:
        """The lock is held until the impatient producer and then the bystander have a reply."""
        impatient, patient, bystander = self.impatient[-1], *self.crowd[-2:]
        tickets = {connection: uuid.uuid4().hex for connection in (impatient, patient, bystander)}
        ids = {}
        with self.relaying(self.relays, 3) as ready, Calls() as calls:
            with self.queue_locked():
                for relay in ready:
                    if self.random.random() < 0.5:
                        relay.send_move(calls, 3)
                    else:
                        options = self.random.choice([(), ("BLOCK", 300)])
                        relay.send(calls, relay.read_new(3, *options))
                for connection in patient, impatient:
                    calls.send(connection,
                               ("XADD", "blocks.tickets", "*", "ticket", tickets[connection]))
                ids[impatient] = calls.refusable_reply(impatient)
                calls.send(bystander, ("XADD", "redis.crowd", "*", "ticket", tickets[bystander]))
                ids[bystander] = calls.reply(bystander)
            ids[patient] = calls.refusable_reply(patient)
            for relay in ready:
                relay.receive(calls, locked=True)
        for connection, ticket in tickets.items():
            if ids[connection] is False:
                self.query("INSERT INTO redis_refused VALUES (%s)", ticket)
            else:
                self.query("INSERT INTO redis_answered VALUES (%s, %s)", ids[connection], ticket)

    def read_from_end(self) -> None:
        """Each reader must get the first entry that is added after its read has arrived.

        The listener answers CLIENT UNBLOCK itself, once it has the read behind it in the same
        packet.  That read has yet to get a backend.
        """
        readers = self.crowd[:READERS]
        add = "SELECT xadd('redis.tail', '{\"a\": 1}', '1-*')::text"
        deadline = time.monotonic() + self.timeout
        try:
            for reader in readers:
                reader.send_packed_command(reader.pack_commands([
                    ("CLIENT", "UNBLOCK", 2**40),
                    ("XREAD", "COUNT", 1, "BLOCK", 0, "STREAMS", "redis.tail", "$")]))
            for reader in readers:
                reader.read_response()
            [(added,)] = self.query(add)
            got = []
            for reader in readers:
                while not reader.can_read(1) and time.monotonic() < deadline:
                    self.query(add)             # ends the wait of a reader that has missed it
                got.append(entries_of(reader.read_response())[0][0])
        except BaseException:
            for reader in readers:
                reader.disconnect()
            raise
        self.query("INSERT INTO redis_tailed SELECT %s, unnest(%s::streamid[])", added, got)

    def scan(self) -> None:
        """No other session creates or drops these streams."""
        lasting = {name for name, in self.query(
            "SELECT stream::text FROM stream.streams WHERE stream::text ~ '^(scanned:|redis$)'")}
        cursor, returned, changes = 0, [], 0
        while True:
            cursor, names = self.redis.scan(cursor, count=self.random.randint(1, 4))
            returned += names
            if cursor == 0:
                break
            if names:
                name = self.random.choice(
                    [names[-1], f"scanned:{self.random.randint(1, SCANNED)}"])
                if name.startswith("scanned:"):
                    self.query("CALL create_or_drop(%s)", name)
                    lasting.discard(name)
                    changes += 1
        self.query("INSERT INTO redis_scan VALUES (%s, %s, %s)", list(lasting), returned, changes)

    def finish(self, entries: list) -> None:
        pipeline = self.redis.pipeline(transaction=False)
        for entry_id, fields in entries:
            self.execute(f"CALL settle_once('{entry_id}', '{json.dumps(fields)}')")
            pipeline.xack("redis", "workers", entry_id)
        pipeline.execute()

    def work(self) -> None:
        entries = entries_of(self.redis.xreadgroup("workers", self.consumer, {"redis": ">"},
                                                   count=self.random.randint(1, 50), block=10))
        if self.random.random() >= 0.1:         # otherwise they are left to be claimed
            self.finish(entries)

    def reclaim(self) -> None:
        self.finish(self.redis.xautoclaim("redis", "workers", self.consumer, 200)[1])

    def all_at_once(self, commands: list[tuple]) -> list:
        """Each connection of the crowd sends one command before any reads its reply.

        The slow ones are inside MULTI or half a command until all others have their replies.
        """
        rests = {}
        try:
            for n, (connection, command) in enumerate(zip(self.crowd, commands)):
                packed = b"".join(connection.pack_command(*command))
                if n % (2 * SLOW_EVERY) == 0:
                    packed, rests[n] = b"MULTI\r\n" + packed, b"EXEC\r\n"
                elif n % SLOW_EVERY == 0:
                    packed, rests[n] = packed[:-9], packed[-9:]
                connection.send_packed_command([packed])
            replies = [None if n in rests else self.crowd[n].read_response()
                       for n in range(len(commands))]
            for n, rest in rests.items():
                self.crowd[n].send_packed_command([rest])
                replies[n] = self.crowd[n].read_response()
                if rest == b"EXEC\r\n":
                    self.crowd[n].read_response()
                    replies[n] = without_errors(self.crowd[n].read_response())[0]
            return replies
        except redis.RedisError:
            for connection in self.crowd:
                connection.disconnect()
            raise

    def crowd_add(self) -> None:
        tickets = [uuid.uuid4().hex for _ in self.crowd]
        ids = self.all_at_once([("XADD", "redis.crowd", "*", "ticket", t) for t in tickets])
        rows = ", ".join(f"('{entry_id}', '{ticket}')" for entry_id, ticket in zip(ids, tickets))
        self.execute(f"INSERT INTO redis_answered VALUES {rows}")

    def crowd_work(self) -> None:
        replies = self.all_at_once([
            ("XREADGROUP", "GROUP", "workers", f"{self.consumer}/{n}", "COUNT", 1, "BLOCK", 10,
             "STREAMS", "redis", ">") for n in range(CROWD)])
        entries = [reply[0][1][0] for reply in replies if reply]
        for entry_id, items in entries:
            fields = json.dumps(dict(zip(items[::2], items[1::2])))
            self.execute(f"CALL settle_once('{entry_id}', '{fields}')")
        self.all_at_once([("XACK", "redis", "workers", entry_id) for entry_id, _ in entries])

    def call_any_role(self, *commands: tuple):
        """The last reply, or False for TRYAGAIN."""
        connection = self.random.choice([self.crowd[0], self.impatient[0]])
        with Calls() as calls:
            calls.send(connection, *commands)
            return calls.refusable_reply(connection)

    def share(self) -> None:
        ticket = uuid.uuid4().hex
        adds = [("XADD", key, "*", "ticket", ticket) for key in ("redis.paged", "redis.buffer")]
        if self.call_any_role(("MULTI",), *adds, ("EXEC",)):
            self.query("INSERT INTO redis_buffered VALUES (%s)", ticket)

    def count_widely(self) -> None:
        """The other role's XADD is sent while a block of many keys counts the same stream."""
        add, count = ("XADD", "redis.wide", "*", "n", 1), ("XLEN", "redis.wide")
        others = [("EXISTS", f"wide:{n}") for n in range(WIDE)]
        with Calls() as calls:
            calls.send(self.crowd[0], ("MULTI",), count, *others, add, count, ("EXEC",))
            calls.send(self.impatient[0], ("MEMORY", "USAGE", "redis.wide"), *[add] * 3)
            before, *_, after = calls.reply(self.crowd[0])
            calls.refusable_reply(self.impatient[0])
        self.query("INSERT INTO redis_counted VALUES (%s)", after - before)

    def cap(self) -> None:
        if self.call_any_role(("XADD", "redis.capped", "MAXLEN", 1, "*", "n", 1)):
            newest = self.redis.xrevrange("redis.capped", count=1)
            self.query("INSERT INTO redis_capped VALUES (%s)", len(newest))

    def page(self) -> None:
        [(last,)] = self.query("SELECT coalesce(max(id), '0-0')::text FROM redis_paged")
        page = self.call_any_role(
            ("XRANGE", "redis.paged", f"({last}", "+", "COUNT", self.random.randint(1, 200)))
        self.query("INSERT INTO redis_paged SELECT unnest(%s::streamid[])",
                   [entry_id for entry_id, _ in page or []])

    def spool(self) -> None:
        ticket = uuid.uuid4().hex
        connection = self.random.choice([self.crowd[0], self.impatient[0]])
        options = () if connection is self.crowd[0] else ("NOMKSTREAM",)
        with Calls() as calls:
            calls.send(connection, ("XADD", "redis.spool", *options, "*", "ticket", ticket))
            if calls.refusable_reply(connection):
                self.query("INSERT INTO redis_buffered VALUES (%s)", ticket)

    def read_and_remove(self, command: str, key: str, *options) -> tuple[int, int]:
        """Returns how many entries the block has read, and the reply to its removal."""
        attempt = uuid.uuid4().hex
        self.query("INSERT INTO redis_draining VALUES (%s)", attempt)
        entries, removed = self.call_any_role(
            ("MULTI",), ("XRANGE", key, "-", "+"), (command, key, *options), ("EXEC",)) or ([], 0)
        self.query("""WITH done AS (DELETE FROM redis_draining WHERE attempt = %s)
                      INSERT INTO redis_drained SELECT unnest(%s::text[]), %s""",
                   attempt, [items[1] for _, items in entries], key)
        return len(entries), removed

    def drain(self) -> None:
        read, trimmed = self.read_and_remove("XTRIM", "redis.buffer", "MAXLEN", 0)
        if trimmed != read:
            raise WrongReply(f"a block has read {read} entries and trimmed {trimmed}")

    def drain_by_del(self) -> None:
        read, deleted = self.read_and_remove("DEL", "redis.spool")
        if deleted != (read > 0):
            raise WrongReply(f"a block has read {read} entries and deleted {deleted} streams")

    def hold_lock(self) -> None:
        """The lock has no timeout.  After a kill, its holder recognizes it by the token."""
        lock = self.locker.lock("lock", thread_local=False)
        try:
            if self.locker.get("lock") == self.consumer:
                lock.local.token = self.consumer
            elif not lock.acquire(blocking=False, token=self.consumer):
                return
        except redis.exceptions.NoPermissionError:
            return          # redis_member holds it, and redis_user lacks that role's privileges
        self.execute(f"CALL enter_lock('{self.consumer}')")
        self.execute("UPDATE redis_lock SET holder = NULL")
        lock.release()

    def set_until(self) -> None:
        key, token = f"dated:{self.consumer}", uuid.uuid4().hex
        option, per_second = self.random.choice([("EXAT", 1), ("PXAT", 1000)])
        for seconds in 3600, -3600:
            deadline = int((time.time() + seconds) * per_second)
            self.redis.execute_command("SET", key, token, option, deadline)
            self.query("INSERT INTO redis_dated VALUES (%s, %s, %s)",
                       option, seconds > 0, self.redis.get(key) == token)

    def schedule(self) -> None:
        members = {uuid.uuid4().hex: self.random.randrange(3) for _ in range(3)}
        self.redis.zadd("due", members, nx=True)
        rows = ", ".join(f"('{member}')" for member in members)
        self.execute(f"INSERT INTO redis_scheduled VALUES {rows}")

    def pop(self) -> None:
        attempt = uuid.uuid4().hex
        self.execute(f"INSERT INTO redis_popping VALUES ('{attempt}')")
        members = ",".join(member for member, _ in self.redis.zpopmin("due"))
        self.execute(f"""WITH done AS (DELETE FROM redis_popping WHERE attempt = '{attempt}')
                         INSERT INTO redis_popped SELECT unnest('{{{members}}}'::text[])""")
