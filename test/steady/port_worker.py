"""The steady-state test's worker at the Redis port."""
import json
import os

import psycopg
import redis

port = redis.Redis("127.0.0.1", int(os.environ["REDIS_PORT"]), username="app", password="secret",
                   decode_responses=True)
db = psycopg.connect(autocommit=True)

while True:
    for _, entries in port.xreadgroup("g", "worker", {"port": ">"}, count=3, block=0):
        for id, fields in entries:
            try:
                db.execute("SELECT perform(%s::jsonb, %s)", [json.dumps(fields), len(entries)])
                port.xack("port", "g", id)
            except psycopg.errors.RaiseException:
                port.execute_command("XNACK", "port", "g", "FAIL", "IDS", 1, id)
