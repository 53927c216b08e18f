"""The actions of features/redis.sql, run with redis-py through the Redis port."""

import json
import uuid

import redis

CROWD = 40          # connections of one session
SLOW_EVERY = 10


class RedisClient:
    """Each action is a method.  execute runs SQL in the session's database."""

    def __init__(self, session, execute, timeout: int) -> None:
        options = session.options
        self.redis = redis.Redis(
            "127.0.0.1", options.redis_port, username="redis_user", password="secret",
            db=options.redis_databases.split(",").index(session.database),
            client_name=session.name, decode_responses=True, socket_timeout=timeout)
        self.consumer = session.name.split("/", 1)[1]       # the same in a restored database
        self.random = session.random
        self.execute = execute
        self.crowd = [self.redis.connection_pool.make_connection() for _ in range(CROWD)]

    def read(self, group: str, position: str) -> list:
        reply = self.redis.xreadgroup(group, self.consumer, {"redis": position},
                                      count=self.random.randint(1, 50), block=10)
        return reply[0][1] if reply else []

    def relay(self) -> None:
        transaction = self.redis.pipeline()
        for entry_id, fields in self.read("relay", "0") or self.read("relay", ">"):
            transaction.xadd("redis.relayed", fields).xack("redis", "relay", entry_id)
        if self.random.random() < 0.5:
            transaction.dbsize()                # makes EXEC use subtransactions
        transaction.execute()

    def finish(self, entries: list) -> None:
        pipeline = self.redis.pipeline(transaction=False)
        for entry_id, fields in entries:
            self.execute(f"CALL settle_once('{entry_id}', '{json.dumps(fields)}')")
            pipeline.xack("redis", "workers", entry_id)
        pipeline.execute()

    def work(self) -> None:
        entries = self.read("workers", ">")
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
                    replies[n] = self.crowd[n].read_response()[0]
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

    def hold_lock(self) -> None:
        """The lock has no timeout.  After a kill, its holder recognizes it by the token."""
        lock = self.redis.lock("lock", thread_local=False)
        if self.redis.get("lock") == self.consumer:
            lock.local.token = self.consumer
        elif not lock.acquire(blocking=False, token=self.consumer):
            return
        self.execute(f"CALL enter_lock('{self.consumer}')")
        self.execute("UPDATE redis_lock SET holder = NULL")
        lock.release()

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
