"""The actions of features/redis.sql, run with redis-py through the Redis port."""

import json

import redis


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

    def read(self, group: str, position: str) -> list:
        reply = self.redis.xreadgroup(group, self.consumer, {"redis": position},
                                      count=self.random.randint(1, 50), block=10)
        return reply[0][1] if reply else []

    def relay(self) -> None:
        transaction = self.redis.pipeline()
        for entry_id, fields in self.read("relay", "0") or self.read("relay", ">"):
            transaction.xadd("redis.relayed", fields).xack("redis", "relay", entry_id)
        if self.random.random() < 0.5:
            transaction.exists("redis")         # makes EXEC use subtransactions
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
