"""Workers take redis-py's lock around XAUTOCLAIM, as taskiq does.  Argument: the port's URL."""

import sys
from concurrent.futures import ThreadPoolExecutor

import redis

TASKS = 40
WORKERS = 4

server = redis.Redis.from_url(sys.argv[1])
holders: list[int] = []


def reclaim(worker: int) -> list[bytes]:
    """Without the lock, two workers would claim an entry before either has acknowledged it."""
    claimed = []
    while server.xpending("tasks", "taskiq")["pending"]:
        with server.lock("autoclaim:taskiq:tasks"):
            holders.append(worker)
            for entry_id, _ in server.xautoclaim("tasks", "taskiq", str(worker), 0, count=2)[1]:
                claimed.append(entry_id)
                server.xack("tasks", "taskiq", entry_id)
            assert holders == [worker]
            holders.pop()
    return claimed


server.xgroup_create("tasks", "taskiq", mkstream=True)
ids = [server.xadd("tasks", {"n": n}) for n in range(TASKS)]
server.xreadgroup("taskiq", "crashed", {"tasks": ">"})
with ThreadPoolExecutor(WORKERS) as pool:
    assert sorted(sum(pool.map(reclaim, range(WORKERS)), [])) == sorted(ids)
assert not server.exists("autoclaim:taskiq:tasks")

# A holder whose lease has ended cannot release its successor's lock.
late, successor = server.lock("lease", timeout=0.05), server.lock("lease")
assert late.acquire() and successor.acquire()
try:
    late.release()
    sys.exit("the lock was released by its former holder")
except redis.exceptions.LockNotOwnedError:
    assert successor.owned()
