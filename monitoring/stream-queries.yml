# Stream metrics for postgres_exporter (--extend.query-path); see docs/monitoring.md.
# After a change, run generate.pl to update the collector for sql_exporter.
#
# A metric is named QUERY_COLUMN. The role needs only pg_monitor. Queries also run on a
# standby. They never return NULL, which the two exporters treat differently. There are no
# metrics per consumer or entry, because their cardinality is unbounded. For the same reason, a query
# per stream or group reports the 250 busiest that are healthy and the 250 busiest that are not.

stream:
  query: |
    SELECT current_database() AS datname, stream, length AS entries,
      entries_added AS entries_added_total, bytes AS entries_memory_bytes,
      coalesce(extract(epoch FROM clock_ahead), 0) AS clock_ahead_seconds
    FROM (SELECT *, row_number() OVER (PARTITION BY clock_ahead > '1 second'
      ORDER BY entries_added DESC, stream) FROM stream.streams) s
    WHERE row_number <= 250
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - entries: {usage: GAUGE, description: "Entries of the stream"}
    - entries_added_total: {usage: COUNTER, description: "Entries ever added"}
    - entries_memory_bytes: {usage: GAUGE, description: "Size of the entries in memory"}
    - clock_ahead_seconds: {usage: GAUGE, description: "How far the last id is in the future"}

# The size takes index scans, so it is computed only for the longest streams.
stream_disk:
  query: |
    SELECT current_database() AS datname, stream, disk_bytes AS bytes,
      (num_nonnulls(maxlen, maxage, maxbytes) > 0 AND
        (length > 1.1 * maxlen OR disk_bytes > 1.1 * maxbytes OR length > 0 AND
          extract(epoch FROM now()) - split_part(first_id::text, '-', 1)::numeric / 1000 >
            1.1 * extract(epoch FROM maxage)) IS NOT TRUE)::int AS limited
    FROM stream.streams ORDER BY length DESC, stream LIMIT 500
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - bytes: {usage: GAUGE, description: "Estimated size on disk at the last checkpoint"}
    - limited: {usage: GAUGE, description: "1: the stream has maxlen, maxage or maxbytes, and exceeds none by over 10%"}

stream_group:
  query: |
    SELECT current_database() AS datname, stream, grp, lag AS lag_entries, lag_seconds,
      pending AS pending_entries, released AS released_entries,
      coalesce(extract(epoch FROM oldest_idle), 0) AS oldest_pending_seconds,
      delivered AS delivered_total, redelivered AS redelivered_total,
      acked AS acknowledged_total, failing AS failing_entries, parked AS parked_entries,
      dead AS dead_total, missed AS missed_total, paused::int AS paused
    FROM (SELECT *, row_number() OVER (
      PARTITION BY (paused OR failing + parked + dead + missed > 0 OR lag_seconds > 60
        OR oldest_idle > '1 minute') IS TRUE
      ORDER BY delivered DESC, stream, grp) FROM stream.groups) g
    WHERE row_number <= 250
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - grp: {usage: LABEL}
    - lag_entries: {usage: GAUGE, description: "Entries that the group has not delivered"}
    - lag_seconds: {usage: GAUGE, description: "Age of the oldest undelivered entry, or 0"}
    - pending_entries: {usage: GAUGE, description: "Entries delivered and not acknowledged"}
    - released_entries: {usage: GAUGE, description: "Pending entries without a consumer"}
    - oldest_pending_seconds: {usage: GAUGE, description: "Longest time an entry has been held"}
    - delivered_total: {usage: COUNTER, description: "First deliveries"}
    - redelivered_total: {usage: COUNTER, description: "Deliveries after the first"}
    - acknowledged_total: {usage: COUNTER, description: "Entries acknowledged"}
    - failing_entries: {usage: GAUGE, description: "Failed entries that await a retry"}
    - parked_entries: {usage: GAUGE, description: "Parked entries"}
    - dead_total: {usage: COUNTER, description: "Entries moved to the dead-letter stream"}
    - missed_total: {usage: COUNTER, description: "Entries trimmed while undelivered or pending"}
    - paused: {usage: GAUGE, description: "1: the group is paused"}

# These start again at zero after a restart, and stay there on a standby.
stream_jobs:
  query: |
    SELECT current_database() AS datname, stream, grp, finished AS finished_total,
      failed AS failed_attempts_total, dead AS dead_total, latency_seconds AS latency_seconds_total
    FROM (SELECT *, row_number() OVER (PARTITION BY failed_in_a_row > 0
      ORDER BY finished DESC, stream, grp) FROM stream.progress) p
    WHERE row_number <= 250
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - grp: {usage: LABEL}
    - finished_total: {usage: COUNTER, description: "Jobs acknowledged"}
    - failed_attempts_total: {usage: COUNTER, description: "Attempts released, rolled back or timed out"}
    - dead_total: {usage: COUNTER, description: "Jobs parked or moved to the dead-letter queue"}
    - latency_seconds_total: {usage: COUNTER, description: "Time from append to acknowledgement of all finished jobs"}

stream_health:
  query: |
    SELECT current_database() AS datname, coalesce(stream::text, '') AS stream,
      coalesce(grp, '') AS grp, status, reason, 1 AS problem
    FROM stream.health WHERE status <> 'ok' ORDER BY status, stream, grp LIMIT 500
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - grp: {usage: LABEL}
    - status: {usage: LABEL}
    - reason: {usage: LABEL}
    - problem: {usage: GAUGE, description: "1 for each group that is not ok in stream.health"}

stream_stalled:
  query: |
    SELECT current_database() AS datname, stream, grp, reason,
      coalesce(extract(epoch FROM oldest), 0) AS oldest_seconds
    FROM stream.stalled ORDER BY oldest_seconds DESC, stream, grp, reason LIMIT 500
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - grp: {usage: LABEL}
    - reason: {usage: LABEL}
    - oldest_seconds: {usage: GAUGE, description: "Age of the oldest job; the label says why jobs wait"}

# A schedule's state is an entry, which pg_monitor can read because the libraries grant it SELECT.
stream_schedule:
  query: |
    WITH states AS MATERIALIZED (
      SELECT stream, CASE WHEN pg_has_role(owner, 'USAGE')
          OR pg_has_role('pg_read_all_data', 'USAGE')
          OR stream::text IN (SELECT stream::text FROM stream.grants
            WHERE privileges ~ 'SELECT' AND (grantee::oid = 0 OR pg_has_role(grantee, 'USAGE')))
        THEN (SELECT substring(fields->>'next' FROM '^[0-9]{1,15}$')::bigint
          FROM stream.xrevrange(stream, count => 1)) END AS next
      FROM stream.streams WHERE stream ~ ':periodic:[^:]+$' AND length = 1)
    SELECT current_database() AS datname, substring(stream FROM '^(.*):periodic:[^:]+$') AS stream,
      substring(stream FROM '[^:]+$') AS schedule,
      greatest(coalesce(extract(epoch FROM now()) - next / 1000.0, 'NaN'), 0) AS overdue_seconds
    FROM states ORDER BY next, 2, 3 LIMIT 500
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - schedule: {usage: LABEL}
    - overdue_seconds: {usage: GAUGE, description: "Time since the next slot, or 0; NaN: unknown"}

stream_order:
  query: |
    SELECT current_database() AS datname, stream, grp, with_key AS with_key_total,
      without_key AS without_key_total, throttled::int AS throttled
    FROM (SELECT *, row_number() OVER (PARTITION BY throttled OR without_key > 0
      ORDER BY with_key + without_key DESC, stream, grp) FROM stream.order_keys) k
    WHERE row_number <= 250
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - grp: {usage: LABEL}
    - with_key_total: {usage: COUNTER, description: "First deliveries with the order_key"}
    - without_key_total: {usage: COUNTER, description: "First deliveries without the order_key"}
    - throttled: {usage: GAUGE, description: "1: all keys wait for overtaken entries"}

stream_database:
  query: |
    SELECT current_database() AS datname, (SELECT count(*) FROM stream.streams) AS streams,
      count(*) AS groups, coalesce(sum(lag), 0) AS lag_entries,
      pg_total_relation_size('stream.shelf') + pg_total_relation_size('stream.state') AS disk_bytes
    FROM stream.groups
  metrics:
    - datname: {usage: LABEL}
    - streams: {usage: GAUGE, description: "Streams, also those without metrics of their own"}
    - groups: {usage: GAUGE, description: "Consumer groups, likewise"}
    - lag_entries: {usage: GAUGE, description: "Undelivered entries of all groups"}
    - disk_bytes: {usage: GAUGE, description: "The checkpointed streams on disk, with free space"}

stream_delayed:
  query: |
    SELECT current_database() AS datname, entries AS overdue_entries,
      coalesce(extract(epoch FROM since), 0) AS overdue_seconds
    FROM stream.overdue
  metrics:
    - datname: {usage: LABEL}
    - overdue_entries: {usage: GAUGE, description: "Delayed entries that are due and not added"}
    - overdue_seconds: {usage: GAUGE, description: "Lateness of the oldest delayed entry"}

# The view omits tasks with nothing to do; they are reported as 0.
stream_task:
  query: |
    SELECT current_database() AS datname, task,
      coalesce(extract(epoch FROM max(late)), 0) AS late_seconds
    FROM unnest('{load,checkpoint,retention,delayed,notify}'::text[]) AS kinds(task)
      FULL JOIN (SELECT * FROM stream.tasks WHERE database = current_database()) t USING (task)
    GROUP BY task
  metrics:
    - datname: {usage: LABEL}
    - task: {usage: LABEL}
    - late_seconds: {usage: GAUGE, description: "Time since a task became due or began to fail"}

# Transactions that only read entries or acknowledge them delay nobody.
stream_blocking:
  query: |
    SELECT current_database() AS datname, s.stream, count(a.xid) AS transactions,
      coalesce(max(extract(epoch FROM a.xact_age)), 0) AS seconds,
      coalesce(max(extract(epoch FROM a.xact_age)) FILTER (WHERE a.state = 'prepared'), 0)
        AS prepared_seconds
    FROM stream.streams s LEFT JOIN stream.activity a ON a.stream = s.stream
      AND a.state NOT IN ('waiting', 'woken') AND (a.state <> 'open' OR a.reserved > 0)
    GROUP BY s.stream ORDER BY seconds DESC, max(s.entries_added) DESC, s.stream LIMIT 500
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - transactions: {usage: GAUGE, description: "Open transactions that delay readers or writers"}
    - seconds: {usage: GAUGE, description: "Age of the oldest blocking transaction, or 0"}
    - prepared_seconds: {usage: GAUGE, description: "Age of the oldest transaction in doubt, or 0"}

# Shared by all databases, so it is queried only once.
stream_memory:
  master: true
  query: |
    SELECT size AS size_bytes, used AS used_bytes, free AS free_bytes,
      set_aside + reserve AS reserve_bytes,
      greatest(free - set_aside - reserve, 0) AS available_bytes,
      (SELECT sum(bytes) FROM stream.memory_use WHERE kind IN ('held', 'state')) AS pinned_bytes
    FROM stream.memory
  metrics:
    - size_bytes: {usage: GAUGE, description: "Memory of all streams: stream.memory"}
    - used_bytes: {usage: GAUGE, description: "Memory in use"}
    - free_bytes: {usage: GAUGE, description: "Memory not in use, with the reserves"}
    - reserve_bytes: {usage: GAUGE, description: "Reserved for commits and consumers"}
    - available_bytes: {usage: GAUGE, description: "Free memory without the reserves"}
    - pinned_bytes: {usage: GAUGE, description: "Memory that neither eviction nor a checkpoint frees"}

stream_journal:
  query: |
    SELECT current_database() AS datname, journal_bytes AS bytes, unsaved_bytes,
      pg_size_bytes(current_setting('stream.fold_size')) AS fold_size_bytes,
      coalesce(extract(epoch FROM clock_timestamp() - last_round), 'NaN') AS saved_age_seconds,
      coalesce(extract(epoch FROM took), 'NaN') AS saving_duration_seconds
    FROM stream.folds
  metrics:
    - datname: {usage: LABEL}
    - bytes: {usage: GAUGE, description: "The journal on disk"}
    - unsaved_bytes: {usage: GAUGE, description: "Journal bytes not yet checkpointed"}
    - fold_size_bytes: {usage: GAUGE, description: "The setting stream.fold_size"}
    - saved_age_seconds: {usage: GAUGE, description: "Time since the last checkpoint"}
    - saving_duration_seconds: {usage: GAUGE, description: "Duration of the last checkpoint"}

stream_saving:
  query: |
    SELECT current_database() AS datname, coalesce(held_by, '') AS held_by,
      coalesce(error, '') AS error, 1 AS info
    FROM stream.folds
  metrics:
    - datname: {usage: LABEL}
    - held_by: {usage: LABEL}
    - error: {usage: LABEL}
    - info: {usage: GAUGE, description: "Always 1; the labels give the checkpoint status"}

stream_standby:
  query: |
    SELECT current_database() AS datname, promotable::int AS promotable,
      coalesce(unloaded_streams, 0) AS unloaded_streams,
      EXISTS (SELECT FROM stream.following)::int AS follower
    FROM stream.standby
  metrics:
    - datname: {usage: LABEL}
    - promotable: {usage: GAUGE, description: "1 if the streams would be usable after a promotion; absent on a primary"}
    - unloaded_streams: {usage: GAUGE, description: "Streams that do not fit into the standby's memory"}
    - follower: {usage: GAUGE, description: "1: the standby of a follower, whose streams stay closed until promote()"}

# A standby has other slots than its primary, and its outbox can stay locked during replay.
stream_published:
  query: |
    SELECT current_database() AS datname, stream, coalesce(problem, '') AS problem, 1 AS info
    FROM stream.published WHERE NOT pg_is_in_recovery()
    ORDER BY problem IS NULL, stream LIMIT 500
  metrics:
    - datname: {usage: LABEL}
    - stream: {usage: LABEL}
    - problem: {usage: LABEL}
    - info: {usage: GAUGE, description: "Always 1; the label says why entries reach nobody"}

# The slots that last: not temporary ones, nor those of a subscription's initial copy.
stream_slot:
  query: |
    SELECT current_database() AS datname, slot_name AS slot,
      (slot_name IN (SELECT unnest(slots) FROM stream.published))::int AS publishes
    FROM pg_replication_slots
    WHERE database = current_database() AND wal_status IS DISTINCT FROM 'lost'
      AND NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_' AND NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL}
    - slot: {usage: LABEL}
    - publishes: {usage: GAUGE, description: "1: this usable logical slot may carry a published stream"}

stream_outbox:
  query: |
    SELECT current_database() AS datname, pg_total_relation_size('stream.outbox') AS bytes
    WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL}
    - bytes: {usage: GAUGE, description: "The outbox on disk"}

stream_follower:
  query: |
    SELECT current_database() AS datname,
      count(*) FILTER (WHERE state NOT IN ('copying', 'streaming')) AS stopped,
      coalesce(sum(tables - tables_copied), 0) AS uncopied_tables
    FROM stream.following WHERE NOT pg_is_in_recovery()
  metrics:
    - datname: {usage: LABEL}
    - stopped: {usage: GAUGE, description: "1: a follower whose subscription is not running"}
    - uncopied_tables: {usage: GAUGE, description: "Tables that a follower has yet to copy"}
