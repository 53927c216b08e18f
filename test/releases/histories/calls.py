"""Prints seeded histories of SQL calls and port commands, each with its result and the state.

Only the interface of the last release is used, and no result depends on the clock.  Ids begin far
in the future, so that automatic ones are consecutive.  In half of the histories, the groups have a
fair_key or priority_key.

Usage: calls.py REDIS-PORT FIRST-SEED HISTORIES
"""
import json
import random
import sys

import psycopg2
import redis

BASE = 9_000_000_000_000
STEPS = 80
POLICIES = [
    {}, {'in_order': False}, {'retry': '1h'}, {'max_deliveries': 2}, {'backoff': ['1h']},
    {'max_deliveries': 2, 'dead_letter': True}, {'max_active': 7}, {'order_key': 'k'}]
SCHEDULES = [
    {'fair_key': 'k'}, {'fair_key': 'k', 'max_active_per_key': 2},
    {'fair_key': 'k', 'order_key': 'k'}, {'priority_key': 'p'}, {'priority_key': 'p'}]
# corrected: A `priority_key` value with a fraction or an exponent is rounded
PRIORITIES = [-3000, -1, 0, 0, 1, 2, 2047, 3000, '1', 0.25, 'high', None]
# corrected: suspended retention for all later entries
RETENTION = [{}, {}, {'delete_acked': True}, {'refs': 'ACKED'}, {'maxlen': 300, 'refs': 'DELREF'}]
TEXTS = ['plain', 'José', 'a "quote"', 'two\nlines', "it's", '\\', '😀', '', '007']
READ = 'SELECT id, deliveries FROM {}(%(s)s, %(g)s, %(c)s, count => %(n)s)'
STATE = """
    PREPARE state(text) AS
    SELECT ('stream', stream, length, first_id, last_id, max_deleted_id, entries_added)::text
    FROM streams WHERE stream = $1 UNION ALL
    SELECT ('group', grp, lag, pending, released, parked, acked, dead, redelivered, missed,
        consumers, entries_read, delivered, last_delivered_id)::text
    FROM groups WHERE stream = $1 UNION ALL
    SELECT ('queue', grp, active, dead, waiting, retrying, delayed)::text
    FROM queues WHERE stream = $1 UNION ALL
    SELECT ('pending', grp,
        md5(string_agg((id, consumer, deliveries, reason)::text, '' ORDER BY id)))::text
    FROM pending WHERE stream = $1 GROUP BY grp ORDER BY 1"""


class History:
    def __init__(self, seed, cursor, port):
        self.random = random.Random(seed)
        self.cursor, self.port = cursor, port
        self.stream, self.dead = f's{seed}', f's{seed}-dead'
        self.in_transaction = False
        self.repairs = seed % 2 == 0
        self.schedules = seed % 4 >= 2
        self.added = 0

    def query(self, text, **values):
        values.update(s=self.stream, dead=self.dead)
        self.cursor.execute(text, values)
        return self.cursor.fetchall() if self.cursor.description else None

    def sql(self, text, **values):
        if self.in_transaction:
            self.query('SAVEPOINT step')
        try:
            result = self.query(text, **values)
        except psycopg2.DatabaseError as error:
            result = error.pgcode
            if self.in_transaction:
                self.query('ROLLBACK TO step')
        print(' '.join(text.split()), str(values)[:300], '=>', result)
        return result

    def command(self, *words):
        try:
            result = self.port.execute_command(*words)
        except redis.ResponseError as error:
            result = error
        print(*words[:20], '=>', result)

    def pick(self, *choices):
        return self.random.choice(choices)

    def count(self):
        return self.pick(1, 1, 2, 3, 5, 10, 40, self.pick(120, 350, 1001))

    def id(self):
        return f'{BASE}-{self.random.randint(1, self.added + 1)}'

    def ids(self, group, most=1001):
        """Adjacent or scattered ids, mostly of pending jobs."""
        known = [row[0] for row in self.query(
            'SELECT id FROM pending WHERE stream = %(s)s AND grp = %(g)s ORDER BY id', g=group)]
        if not known or self.random.random() < 0.3:
            known = [f'{BASE}-{n}' for n in range(1, self.added + 3)]
        count = min(self.count(), most, len(known))
        start = self.random.randint(0, len(known) - count)
        return self.pick(known[start:start + count], self.random.sample(known, count))

    def message(self):
        self.added += 1
        return json.dumps({
            'n': self.added, 'k': self.random.randint(1, 6), 'text': self.pick(*TEXTS),
            'p': self.pick(*PRIORITIES),
            'more': self.pick(None, True, 1.5, [1, self.pick(*TEXTS)], {'b': 1, 'a': 'é'})
        }, ensure_ascii=self.pick(True, False))

    def begin(self):
        self.retention = self.pick(*RETENTION)
        self.sql('SELECT xdeclare(%(s)s, %(o)s), xdeclare(%(dead)s)', o=json.dumps(self.retention))
        self.sql('SELECT xsetid(%(s)s, %(id)s), xsetid(%(dead)s, %(id)s)', id=f'{BASE}-0')
        for group in 'ab':
            policy = dict(self.pick(*POLICIES))
            if 'dead_letter' in policy:
                policy['dead_letter'] = self.dead
            if self.schedules:
                policy.pop('order_key', None)
                policy.update(self.pick(*SCHEDULES))
            self.sql('SELECT xgroup_declare(%(s)s, %(g)s, %(o)s)', g=group, o=json.dumps(policy))

    def sql_add(self, _group, _consumer):
        kind = self.pick('plain', 'packed', 'json', 'once', 'many', 'many', 'array')
        if kind == 'many':
            self.sql('SELECT count(*), max(id) FROM xadd_many(%(s)s, ARRAY('
                     'SELECT pack_text(m) FROM unnest(%(m)s::json[]) m)) id',
                     m=[self.message() for _ in range(self.count())])
        elif kind == 'array':
            self.sql('SELECT count(*), max(id) FROM xadd_json_many(%(s)s, %(m)s) id',
                     m='[' + ', '.join(self.message() for _ in range(self.count())) + ']')
        elif kind == 'json':
            self.sql('SELECT xadd_json(%(s)s, %(m)s)', m=self.message())
        elif kind == 'once':
            self.sql("SELECT xadd(%(s)s, %(m)s, producer => 'p', iid => %(i)s)",
                     m=self.message(), i=self.pick(*'xyz'))
        elif kind == 'plain':
            self.sql('SELECT xadd(%(s)s, %(m)s)', m=self.message())
        else:
            self.sql('SELECT xadd(%(s)s, pack_text(%(m)s))', m=self.message())

    def sql_read(self, group, consumer):
        call = self.pick('xreadgroup', 'xreadgroup', 'xreadgroup', 'xconsume')
        self.sql(READ.format(call), g=group, c=consumer, n=self.count())

    def sql_range(self, group, _consumer):
        self.sql(self.pick(
            'SELECT id, fields::text FROM xrange(%(s)s, %(id)s, count => 5)',
            'SELECT id, fields::text FROM xrevrange(%(s)s, %(id)s, count => 5)',
            'SELECT xcount(%(s)s, %(id)s), xlen(%(s)s)',
            'SELECT grp, deliveries, consumer, error FROM xjob(%(s)s, %(id)s) ORDER BY 1',
            "SELECT id, deliveries, error FROM xjobs(%(s)s, %(g)s, 'dead')"), id=self.id(), g=group)

    def sql_search(self, _group, _consumer):
        """Searches all entries for a string, and for a value of another type."""
        self.sql("""SELECT count(*) FILTER (WHERE fields @> %(string)s),
                        count(*) FILTER (WHERE fields @> %(typed)s)
                    FROM xrange(%(s)s)""",
                 string=json.dumps(self.pick({'text': self.pick(*TEXTS)}, {'p': '1'}, {})),
                 typed=json.dumps(self.pick({'p': self.pick(*PRIORITIES)},
                                            {'more': self.pick(None, True, [1], {'a': 'é'})})))

    def sql_keys(self, group, _consumer):
        self.sql('SELECT * FROM xgroup_keys(%(s)s, %(g)s) ORDER BY key', g=group)

    def sql_finish(self, group, consumer):
        call = self.pick(
            'SELECT xack(%(s)s, %(g)s, %(ids)s::streamid[])',
            'SELECT xack_owned(%(s)s, %(g)s, %(c)s, %(ids)s::streamid[])',
            'SELECT * FROM xackdel(%(s)s, %(g)s, %(ids)s::streamid[], %(refs)s)',
            "SELECT xnack(%(s)s, %(g)s, %(mode)s, %(ids)s::streamid[], reason => 'no')",
            "SELECT xnack(%(s)s, %(g)s, %(mode)s, %(ids)s::streamid[], delay => '1h')",
            'SELECT xnack_owned(%(s)s, %(g)s, %(c)s, %(mode)s, %(ids)s::streamid[])')
        ids, mode = self.ids(group), self.pick('FAIL', 'SILENT', 'FATAL')
        refs = self.pick('DELREF', 'KEEPREF', 'ACKED')
        self.sql(call, g=group, c=consumer, ids=ids, mode=mode, refs=refs)

    def sql_claim(self, group, consumer):
        self.sql(self.pick(
            "SELECT id FROM xclaim(%(s)s, %(g)s, %(c)s, '0', %(ids)s::streamid[])",
            "SELECT id, deliveries FROM xautoclaim(%(s)s, %(g)s, %(c)s, '0', %(id)s, %(n)s)",
            "SELECT * FROM xreclaim(%(s)s, %(g)s, '0')",
            'SELECT xgroup_delconsumer(%(s)s, %(g)s, %(c)s)'),
            g=group, c=consumer, ids=self.ids(group), id=self.id(), n=self.count())

    def sql_remove(self, group, _consumer):
        self.sql(self.pick(
            'SELECT xdel(%(s)s, %(ids)s::streamid[])',
            'SELECT xtrim(%(s)s, minid => %(id)s, refs => %(refs)s)',
            'SELECT xtrim(%(s)s, maxlen => %(n)s, refs => %(refs)s)'),
            ids=self.ids(group, 40), id=self.id(), refs=self.pick('DELREF', 'KEEPREF', 'ACKED'),
            n=200)

    def position(self, group):
        # corrected: A rewind redrives the dead letters above its position
        return self.query("""
            SELECT greatest(%(id)s::streamid, max(id)) FROM xjobs_range(%(s)s, %(g)s, 'dead')""",
                          g=group, id=self.id())[0][0]

    def sql_repair(self, group, _consumer):
        if not self.repairs:
            position = self.position(group)
            # corrected: While a rewind's transaction was open, retention removed
            if not (self.in_transaction and 'maxlen' in self.retention):
                self.sql('SELECT xgroup_setid(%(s)s, %(g)s, %(id)s)', g=group, id=position)
            return
        self.sql(self.pick(
            'SELECT xredrive(%(s)s, %(g)s::text, count => 100)',
            'SELECT xcancel(%(s)s, %(g)s, %(ids)s::streamid[])',
            # corrected: `xrun` revives a cancelled job
            '''SELECT xrun(%(s)s, %(g)s, array_agg(id)) FROM xjobs(%(s)s, %(g)s)
               WHERE id = ANY (%(ids)s::streamid[])''',
            'SELECT xdiscard(%(s)s, %(g)s, %(ids)s::streamid[])',
            """SELECT xreplace(%(s)s, %(g)s, (%(ids)s::streamid[])[1], '{"k": 1}')"""),
            g=group, ids=self.ids(group))

    def transaction(self, _group, _consumer):
        command = self.pick('COMMIT', 'COMMIT', 'ROLLBACK') if self.in_transaction else 'BEGIN'
        self.sql(command)
        self.in_transaction = not self.in_transaction

    def redis(self, group, consumer):
        if self.in_transaction:     # the command would wait for it
            return
        stream, ids = self.stream, self.ids(group, 40)
        self.added += 1
        command = self.pick(
            ['XADD', stream, '*', 'k', self.random.randint(1, 6), 'text', self.pick(*TEXTS),
             'p', self.random.randint(-2, 2)],
            ['XADD', stream, 'KEEPREF', 'MAXLEN', 500, '*', 'k', 1],
            ['XADD', stream, self.id(), 'k', 1],
            ['XREADGROUP', 'GROUP', group, consumer, 'COUNT', 3, 'STREAMS', stream, '>'],
            ['XREADGROUP', 'GROUP', group, consumer, 'COUNT', 3, 'STREAMS', stream, '0'],
            ['XREAD', 'COUNT', 2, 'STREAMS', stream, self.id()],
            ['XACK', stream, group, *ids],
            ['XDEL', stream, *ids[:3]],
            ['XPENDING', stream, group],
            ['XLEN', stream])
        self.command(*command)

    def run(self):
        steps = [self.sql_add, self.sql_read, self.sql_finish, self.redis] * 3 + [
            self.sql_range, self.sql_keys, self.sql_claim, self.sql_remove, self.sql_repair,
            self.sql_search, self.transaction]
        self.begin()
        for _ in range(STEPS):
            self.pick(*steps)(self.pick(*'ab'), self.pick('ann', 'bob'))
            for row, in self.query('EXECUTE state(%(s)s)'):
                print('  ', row)
        if self.in_transaction:
            self.transaction(None, None)
        self.sql('SELECT * FROM xcheck(%(s)s)')
        self.sql('SELECT count(*), max(id) FROM xrange(%(dead)s)')


def main(redis_port, first, histories):
    connection = psycopg2.connect(options='-c search_path=stream -c client_min_messages=error')
    connection.autocommit = True
    connection.cursor().execute(STATE)
    port = redis.Redis(host='127.0.0.1', port=redis_port, username='app', password='secret')
    port.response_callbacks.clear()
    port.set_response_callback('AUTH', bool)
    for seed in range(first, first + histories):
        print('history', seed)
        History(seed, connection.cursor(), port).run()


main(*map(int, sys.argv[1:]))
