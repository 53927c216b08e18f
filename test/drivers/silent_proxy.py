"""A PostgreSQL proxy that lists the statements it passes, and can go silent at one of them.

It forwards to PGHOST and PGPORT, and listens on a free loopback port, without TLS:

    with Proxy() as proxy:                      # connect to proxy.host and proxy.port
        proxy.silence("COMMIT", nth=2, after=True)
        ...
        proxy.statements                        # the texts so far, from all connections
        proxy.answered                          # those to which the server has begun to answer
        proxy.silenced                          # the text at which it went silent, or None

A test that runs from an installed copy finds this file in $STREAM_TREE/test/drivers.

A statement is one round trip: a simple query, or the messages up to a Sync.  A prepared statement
is listed by its text.  Others are "<connect>", "<cancel>" and, for a lone Parse, "<parse> SQL".

silence(text, nth, after) chooses the nth statement from now on that contains the text; "" matches
all.  The server never gets that statement, or with `after` runs it but is not heard.  From then on
nothing passes on that connection, not even its end, so the server keeps an open transaction.
Other connections work.  freeze() silences all connections, also later ones.

As a program, it serves any number of proxies until its input ends.  Each line of input is a JSON
array of a name of your choice, a method and its arguments, such as ["a", "silence", "COMMIT", 2].
The first use of a name starts a proxy, and the method "state" does nothing else.  Each answer is a
line with a JSON object of host, port, statements and silenced.
"""

import collections
import contextlib
import json
import os
import socket
import struct
import sys
import threading

CANCEL_REQUEST = 80877102
ENCRYPTION_REQUESTS = 80877103, 80877104


def connect_to_server():
    host, port = os.environ["PGHOST"], int(os.environ.get("PGPORT", 5432))
    if not host.startswith("/"):
        return socket.create_connection((host, port))
    server = socket.socket(socket.AF_UNIX)
    server.connect(f"{host}/.s.PGSQL.{port}")
    return server


def in_background(function, *arguments):
    def run():
        with contextlib.suppress(OSError, EOFError):
            function(*arguments)

    threading.Thread(target=run, daemon=True).start()


def shut(*sockets):
    for each in filter(None, sockets):
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
        each.close()


def read_exactly(reader, size):
    data = reader.read(size)
    if len(data) < size:
        raise EOFError
    return data


def read_sized(reader):
    """Returns a message's length word and body."""
    length = read_exactly(reader, 4)
    return length + read_exactly(reader, struct.unpack("!I", length)[0] - 4)


def requests(client):
    """Yields the bytes that a client sends, each time with their statement's text or None."""
    with client.makefile("rb") as reader:
        while True:
            data = read_sized(reader)
            code = struct.unpack("!I", data[4:8])[0]
            if code not in ENCRYPTION_REQUESTS:
                break
            client.sendall(b"N")
        yield data, "<cancel>" if code == CANCEL_REQUEST else "<connect>"

        prepared, data, parsed, run = {}, b"", [], []
        while True:
            kind, message = read_exactly(reader, 1), read_sized(reader)
            strings = [each.decode(errors="replace") for each in message[4:].split(b"\0", 2)[:2]]
            data += kind + message
            if kind == b"Q":
                run.append(strings[0])
            elif kind == b"P":
                prepared[strings[0]] = strings[1]
                parsed.append(f"<parse> {strings[1]}")
            elif kind == b"B":
                run.append(prepared.get(strings[1], strings[1]))
            if kind not in b"PBDEC":
                yield data, "; ".join(run or parsed) or None
                data, parsed, run = b"", [], []


class Link:
    """A client's connection and the server's."""

    def __init__(self, client):
        self.client, self.server, self.silent = client, None, False
        self.unanswered = None      # the last statement


class Proxy:
    def __init__(self):
        self.statements, self.answered = [], []
        self.silenced = None
        self._choice = None
        self._frozen = self._closed = False
        self._links = []
        self._lock = threading.Lock()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.host, self.port = self._listener.getsockname()
        in_background(self._accept)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def silence(self, text="", nth=1, after=False):
        with self._lock:
            self._choice, self.silenced = (text, nth, after), None

    def freeze(self):
        self._frozen = True

    def state(self):
        with self._lock:
            return {"host": self.host, "port": self.port, "statements": list(self.statements),
                    "silenced": self.silenced}

    def close(self):
        """Ends all connections, also the silent ones."""
        with self._lock:
            self._closed = True
            shut(self._listener)
            for link in self._links:
                shut(link.client, link.server)

    def _accept(self):
        while True:
            link = Link(self._listener.accept()[0])
            link.client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self._lock:
                if self._closed:
                    return shut(link.client)
                self._links.append(link)
            in_background(self._pass_requests, link)

    def _is_silent(self, link):
        return link.silent or self._frozen

    def _passes(self, link, text):
        """Lists a statement, and returns whether the server gets it."""
        with self._lock:
            if self._is_silent(link):
                return False
            if text is None:
                return True
            self.statements.append(text)
            link.unanswered = text
            if not self._choice or self._choice[0] not in text:
                return True
            wanted, nth, after = self._choice
            if nth > 1:
                self._choice = wanted, nth - 1, after
                return True
            self._choice, self.silenced, link.silent = None, text, True
            return after

    def _pass_requests(self, link):
        try:
            for data, text in requests(link.client):
                if not self._passes(link, text):
                    continue
                if not link.server:
                    link.server = connect_to_server()
                    in_background(self._pass_answers, link)
                link.server.sendall(data)
        finally:
            if not self._is_silent(link):
                shut(link.client, link.server)

    def _pass_answers(self, link):
        try:
            while data := link.server.recv(65536):
                if text := link.unanswered:
                    link.unanswered = None
                    self.answered.append(text)
                if not self._is_silent(link):
                    link.client.sendall(data)
        finally:
            if not self._is_silent(link):
                shut(link.client, link.server)


def main():
    proxies = collections.defaultdict(Proxy)
    for line in sys.stdin:
        name, method, *arguments = json.loads(line)
        getattr(proxies[name], method)(*arguments)
        print(json.dumps(proxies[name].state()), flush=True)


if __name__ == "__main__":
    main()
