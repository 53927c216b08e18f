"""Throwaway servers with a clock that stands still, so that ids and timeouts can be compared."""
import os
import pwd
import shutil
import signal
import struct
import subprocess
import time
from pathlib import Path
from typing import Any, Callable, Union

from psycopg2 import OperationalError

import promises
import scans
from plan import BATCH, START_MS
from session import PATIENCE, ServerError, Session

# Nothing happens unless the test asks for it, and a call that would wait fails with 55P03.
CONF = f"""
shared_preload_libraries = 'stream'
stream.fold_size = 0
stream.fold_age = 0
stream.test_rows = mixed
stream.max_workers = 0
lock_timeout = '1ms'
autovacuum = off
checkpoint_timeout = '1d'
track_counts = off
listen_addresses = ''
search_path = 'public, stream'
timezone = 'UTC'
max_connections = {5 * BATCH + 10}
max_prepared_transactions = {4 * BATCH}
max_locks_per_transaction = 16
max_parallel_workers_per_gather = 0
shared_buffers = '16MB'
fsync = off
full_page_writes = off
wal_init_zero = off
jit = off
max_wal_size = '1GB'
wal_recycle = off
wal_sender_timeout = 0
wal_receiver_timeout = 0
log_line_prefix = '%e '
log_min_error_statement = panic
log_checkpoints = off
"""

# Each history has a role, so that its views and its upkeep do not touch the others' streams.
SCHEMA = """
CREATE EXTENSION stream;
CREATE TABLE added (name text, id streamid);
CREATE TABLE archive (id streamid);
CREATE INDEX ON added (name);
GRANT INSERT ON streams TO PUBLIC;
GRANT EXECUTE ON ROUTINE keep_limits, erase, compact TO PUBLIC;
""" + promises.SCHEMA + scans.SCHEMA + ''.join(f"""
CREATE ROLE s{i};
CREATE FOREIGN TABLE s{i} (id streamid, n int, k text, p numeric(10,2), fields streamfields)
    SERVER stream;
CREATE FOREIGN TABLE scanned_s{i} (id streamid, n int) SERVER stream
    OPTIONS (stream 's{i}-scanned');
ALTER FOREIGN TABLE scanned_s{i} OWNER TO s{i};
CREATE TABLE captured_s{i} (id int, n int, k text, at timestamptz DEFAULT now());
CREATE TRIGGER capture AFTER INSERT ON captured_s{i} FOR EACH ROW
    EXECUTE FUNCTION xcapture('s{i}', 'json');
ALTER TABLE captured_s{i} OWNER TO s{i};
""" for i in range(BATCH)) + 'GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC'


def poll(what: str, done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not done():
        if time.monotonic() > deadline:
            raise ServerError(f'timed out waiting for {what}')
        time.sleep(0.01)


class Lab:
    """A private folder with the clock, the log, and the cluster from which servers are copied."""

    def __init__(self, bindir: Path, folder: Path) -> None:
        self.bindir, self.folder, self.log = bindir, folder, folder / 'log'
        self.as_owner: dict[str, Any] = {'cwd': folder}
        if os.getuid() == 0:
            owner = pwd.getpwnam(os.environ.get('SERVER_USER', 'postgres'))
            self.as_owner |= {'user': owner.pw_uid, 'group': owner.pw_gid, 'extra_groups': []}
            os.chown(folder, owner.pw_uid, owner.pw_gid)
        subprocess.run(['gcc', '-O2', '-shared', '-fPIC', '-o', folder / 'clock.so',
                        Path(__file__).with_name('clock.c')], check=True)
        (folder / 'clock').touch()
        self.set_clock(START_MS)
        self.run('initdb', '-NU', 'postgres', '-E', 'UTF8', '--no-locale', '--wal-segsize=1',
                 folder / 'template')
        with open(folder / 'template/postgresql.conf', 'a') as conf:
            conf.write(CONF)
        server = Server(self, 'template')
        try:
            server.admin.must(SCHEMA)
            server.admin.must('ALTER DATABASE template1 IS_TEMPLATE false')
            server.admin.must('DROP DATABASE template1')
            server.admin.must('VACUUM FREEZE')
        finally:
            server.stop(signal.SIGINT)

    def run(self, program: str, *args: Union[str, Path], stdin: bytes = b'') -> bytes:
        done = subprocess.run([self.bindir / program, *args], capture_output=True, input=stdin,
                              **self.as_owner)
        if done.returncode != 0:
            raise ServerError(f'{program}: {done.stderr.decode()}')
        return bytes(done.stdout)

    def set_clock(self, ms: int) -> None:
        with open(self.folder / 'clock', 'r+b') as clock:
            clock.write(struct.pack('q', ms))

    def new_server(self, memory: str = '96MB', cached: bool = False) -> 'Server':
        self.set_clock(START_MS)
        self.log.write_text('')
        shutil.rmtree(self.folder / 'twin', ignore_errors=True)
        subprocess.run(['cp', '-a', self.folder / 'template', self.folder / 'twin'], check=True)
        return Server(self, 'twin', f'--stream.memory={memory}', '--wal_keep_size=1GB',
                      *(['--stream.test_point=small-chunks'] if cached else []))


class Server:
    """Its socket is in its data directory."""

    def __init__(self, lab: Lab, name: str, *settings: str) -> None:
        self.lab, self.data, self.settings = lab, lab.folder / name, settings
        self.database = 'postgres'
        self.start()

    def conninfo(self) -> str:
        return f"host='{self.data}' user=postgres dbname={self.database}"

    def start(self) -> None:
        env = os.environ | {'LD_PRELOAD': str(self.lab.folder / 'clock.so'),
                            'TWINS_CLOCK': str(self.lab.folder / 'clock')}
        with open(self.lab.log, 'a') as log:
            self.process = subprocess.Popen(
                [self.lab.bindir / 'postgres', '-D', self.data, '-k', self.data, *self.settings],
                env=env, stdout=log, stderr=log, **self.lab.as_owner)
        try:
            poll('the server to start', self.connect)
        except BaseException:
            self.stop()
            raise

    def connect(self) -> bool:
        if self.process.poll() is not None:
            raise ServerError('the server has exited')
        try:
            self.admin = Session(self.conninfo() + " options='-c lock_timeout=0'")
        except OperationalError:
            return False
        return True

    def stop(self, how: signal.Signals = signal.SIGQUIT) -> None:
        self.process.send_signal(how)
        self.process.wait(PATIENCE)

    def flush(self) -> None:
        """A transaction that has only read new jobs commits asynchronously."""
        self.admin.must("SELECT pg_logical_emit_message(true, '', '')")

    def restart(self, crash: bool) -> None:
        self.flush()
        self.stop(signal.SIGQUIT if crash else signal.SIGINT)
        self.start()

    def dump_and_restore(self) -> None:
        dump = self.lab.run('pg_dump', self.conninfo())
        self.database += '_'
        self.admin.must(f'CREATE DATABASE {self.database} TEMPLATE template0')
        self.lab.run('psql', '-Xq1', '-v', 'ON_ERROR_STOP=1', self.conninfo(), stdin=dump)
        poll('the restored database', self.connect)
        self.admin.must("SELECT xadd('first write', fields('n', 1))")

    def new_standby(self) -> 'Server':
        data = self.data.with_name(self.data.name + '+')
        shutil.rmtree(data, ignore_errors=True)
        self.lab.run('pg_basebackup', '-RNc', 'fast', '-X', 'fetch', '--no-manifest',
                     '-d', self.conninfo(), '-D', data)
        for lock in data.glob('.s.PGSQL.*'):
            lock.unlink()
        return Server(self.lab, data.name, *self.settings)

    def wait_until(self, condition: str) -> None:
        poll(condition, lambda: self.admin.must(f'SELECT {condition}') == ['t'])

    def catch_up(self, primary: 'Server') -> None:
        primary.flush()
        lsn, = primary.admin.must('SELECT pg_current_wal_flush_lsn()')
        self.wait_until(f"pg_last_wal_replay_lsn() >= '{lsn}'")

    def promote(self) -> None:
        self.admin.must('SELECT pg_promote(false)')
        self.wait_until('NOT pg_is_in_recovery()')
