"""Producers whose commits are slow, so that one is always in progress.

The server names a synchronous standby that does not exist.  A commit waits for it until the
statement's timeout, and then succeeds with a warning.
"""
import contextlib
import threading

import psycopg

# In ms.  They differ, so that the commits do not end together.
DURATIONS = 170, 230, 290

# Only a commit within a statement is subject to its timeout.
ADD = "DO $$ BEGIN PERFORM stream.xadd('audit', stream.fields('a', 1)); COMMIT; END $$"


def produce(duration, stop, slow):
    options = f"-c synchronous_commit=on -c statement_timeout={duration}"
    with psycopg.connect(autocommit=True, options=options) as db:
        db.add_notice_handler(lambda notice: slow.append(duration))
        while not stop.is_set():
            with contextlib.suppress(psycopg.errors.QueryCanceled):     # before its commit
                db.execute(ADD)


@contextlib.contextmanager
def slow_commits():
    stop, slow = threading.Event(), []
    threads = [threading.Thread(target=produce, args=[ms, stop, slow]) for ms in DURATIONS]
    for thread in threads:
        thread.start()
    try:
        yield
        assert all(thread.is_alive() for thread in threads), "a producer has failed"
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert slow, "no commit was slow"
