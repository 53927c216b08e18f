"""A producer and two workers written with redis-py.

redis_py_calls.py PORT; exits with 0 if good.
"""

import concurrent.futures
import sys
import time

import redis

r = redis.Redis("127.0.0.1", int(sys.argv[1]), username="app", password="secret",
                client_name="py", decode_responses=True)


def error_of(call):
    try:
        call()
    except redis.ResponseError as error:
        return str(error)
    return ""


assert r.xgroup_create("py", "g", mkstream=True)
assert "already exists" in error_of(lambda: r.xgroup_create("py", "g"))
assert "NOGROUP" in error_of(lambda: r.xreadgroup("other", "a", {"py": ">"}))

with concurrent.futures.ThreadPoolExecutor() as pool:
    waiting = pool.submit(r.xreadgroup, "g", "a", {"py": ">"}, count=1, block=0)
    deadline = time.monotonic() + 180
    while r.info("clients")["blocked_clients"] == 0 and not waiting.done():
        assert time.monotonic() < deadline, "the reader does not block"
    first = r.xadd("py", {"n": 1}, maxlen=1000)
    assert waiting.result() == [["py", [(first, {"n": "1"})]]]

ids = [first]
for transaction in (True, False):
    *added, expires = (r.pipeline(transaction).xadd("py", {"n": 2}).xadd("py", {"n": 3})
                       .expire("py", 1000).execute())
    assert expires is True
    ids += added
assert [entry_id for entry_id, _ in r.xrange("py")] == ids
assert 0 < r.ttl("py") <= 1000

assert r.xpending("py", "g")["consumers"] == [{"name": "a", "pending": 1}]
assert r.xclaim("py", "g", "b", 0, [first]) == [(first, {"n": "1"})]
assert r.xautoclaim("py", "g", "a", 0, justid=True) == [first]
assert r.xpending_range("py", "g", "-", "+", 10)[0]["times_delivered"] == 2
assert r.xack("py", "g", first) == 1

assert r.xinfo_stream("py")["first-entry"] == (first, {"n": "1"})
assert r.xinfo_groups("py")[0]["lag"] == 4
assert [consumer["name"] for consumer in r.xinfo_consumers("py", "g")] == ["a", "b"]
assert list(r.scan_iter("p*")) == ["py"]
assert r.command()["xadd"]["arity"] == -5
# Producers such as Debezium Server stop sending as used_memory nears any other value.
assert r.info("memory")["maxmemory"] == 0
assert r.config_get("maxmemory") == {"maxmemory": "0"}
assert r.config_get("maxmemory-policy") == {"maxmemory-policy": "noeviction"}
assert r.client_getname() == "py"
assert r.delete("py") == 1
