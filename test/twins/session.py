"""A connection whose answers, errors included, are plain values that can be compared."""
import select
from typing import NamedTuple, Optional

import psycopg2
from psycopg2 import extensions

PATIENCE = 180  # seconds

extensions.string_types.clear()     # values stay text

Rows = list[tuple[Optional[str], ...]]


class Answer(NamedTuple):
    error: str = ''                 # the SQLSTATE; 'crash' or 'hang' if there is no answer
    columns: tuple[str, ...] = ()
    rows: Rows = []
    messages: tuple[str, ...] = ()  # of the error, warnings and notices


class ServerError(Exception):
    """Something has failed that is no step of a history."""


class Session:
    def __init__(self, conninfo: str) -> None:
        self.conn = psycopg2.connect(conninfo, async_=True)
        self.wait()
        self.cursor = self.conn.cursor()
        self.role = ''

    def wait(self) -> None:
        while (state := self.conn.poll()) != extensions.POLL_OK:
            readers, writers = [self.conn], [self.conn] * (state == extensions.POLL_WRITE)
            if not any(select.select(readers, writers, [], PATIENCE)):
                raise TimeoutError

    def is_idle(self) -> bool:
        return bool(self.conn.get_transaction_status() == extensions.TRANSACTION_STATUS_IDLE)

    def has_failed(self) -> bool:
        return bool(self.conn.get_transaction_status() == extensions.TRANSACTION_STATUS_INERROR)

    def messages(self, *more: str) -> tuple[str, ...]:
        self.conn.poll()    # collects the notices that arrived together with the last result
        return tuple(text.partition('\n')[0] for text in (*self.conn.notices, *more))

    def ask(self, sql: str) -> Answer:
        """The rows are those of the last statement."""
        self.conn.notices.clear()
        try:
            self.cursor.execute(sql)
            self.wait()
        except TimeoutError:
            return Answer('hang')
        except psycopg2.Error as error:
            if self.conn.closed or not error.pgcode:
                return Answer('crash', messages=(str(error),))
            return Answer(error.pgcode, messages=self.messages(str(error)))
        if self.cursor.description is None:
            return Answer('', ('status',), [(self.cursor.statusmessage,)], self.messages())
        columns = tuple(column.name for column in self.cursor.description)
        return Answer('', columns, self.cursor.fetchall(), self.messages())

    def must(self, sql: str) -> list[str]:
        """Returns the first column."""
        answer = self.ask(sql)
        if answer.error:
            raise ServerError(f'{sql[:200]}: {answer.error} {answer.messages}')
        return [row[0] or '' for row in answer.rows]

    def become(self, role: str) -> 'Session':
        if role != self.role:
            self.must(f'SET ROLE {role}')
            self.role = role
        return self
