# Generated from stream-queries.yml by generate.pl. Do not edit.
collector_name: stream

metrics:
  - metric_name: stream_entries
    type: gauge
    help: "Entries of the stream"
    key_labels: [datname, stream]
    values: [entries]
    query_ref: stream
  - metric_name: stream_entries_added_total
    type: counter
    help: "Entries ever added"
    key_labels: [datname, stream]
    values: [entries_added_total]
    query_ref: stream
  - metric_name: stream_entries_memory_bytes
    type: gauge
    help: "Size of the entries in memory"
    key_labels: [datname, stream]
    values: [entries_memory_bytes]
    query_ref: stream
  - metric_name: stream_clock_ahead_seconds
    type: gauge
    help: "How far the last id is in the future"
    key_labels: [datname, stream]
    values: [clock_ahead_seconds]
    query_ref: stream
  - metric_name: stream_disk_bytes
    type: gauge
    help: "Estimated size on disk at the last checkpoint"
    key_labels: [datname, stream]
    values: [bytes]
    query_ref: stream_disk
  - metric_name: stream_disk_limited
    type: gauge
    help: "1: the stream has maxlen, maxage or maxbytes, and exceeds none by over 10%"
    key_labels: [datname, stream]
    values: [limited]
    query_ref: stream_disk
  - metric_name: stream_group_lag_entries
    type: gauge
    help: "Entries that the group has not delivered"
    key_labels: [datname, stream, grp]
    values: [lag_entries]
    query_ref: stream_group
  - metric_name: stream_group_lag_seconds
    type: gauge
    help: "Age of the oldest undelivered entry, or 0"
    key_labels: [datname, stream, grp]
    values: [lag_seconds]
    query_ref: stream_group
  - metric_name: stream_group_pending_entries
    type: gauge
    help: "Entries delivered and not acknowledged"
    key_labels: [datname, stream, grp]
    values: [pending_entries]
    query_ref: stream_group
  - metric_name: stream_group_released_entries
    type: gauge
    help: "Pending entries without a consumer"
    key_labels: [datname, stream, grp]
    values: [released_entries]
    query_ref: stream_group
  - metric_name: stream_group_oldest_pending_seconds
    type: gauge
    help: "Longest time an entry has been held"
    key_labels: [datname, stream, grp]
    values: [oldest_pending_seconds]
    query_ref: stream_group
  - metric_name: stream_group_delivered_total
    type: counter
    help: "First deliveries"
    key_labels: [datname, stream, grp]
    values: [delivered_total]
    query_ref: stream_group
  - metric_name: stream_group_redelivered_total
    type: counter
    help: "Deliveries after the first"
    key_labels: [datname, stream, grp]
    values: [redelivered_total]
    query_ref: stream_group
  - metric_name: stream_group_acknowledged_total
    type: counter
    help: "Entries acknowledged"
    key_labels: [datname, stream, grp]
    values: [acknowledged_total]
    query_ref: stream_group
  - metric_name: stream_group_failing_entries
    type: gauge
    help: "Failed entries that await a retry"
    key_labels: [datname, stream, grp]
    values: [failing_entries]
    query_ref: stream_group
  - metric_name: stream_group_parked_entries
    type: gauge
    help: "Parked entries"
    key_labels: [datname, stream, grp]
    values: [parked_entries]
    query_ref: stream_group
  - metric_name: stream_group_dead_total
    type: counter
    help: "Entries moved to the dead-letter stream"
    key_labels: [datname, stream, grp]
    values: [dead_total]
    query_ref: stream_group
  - metric_name: stream_group_missed_total
    type: counter
    help: "Entries trimmed while undelivered or pending"
    key_labels: [datname, stream, grp]
    values: [missed_total]
    query_ref: stream_group
  - metric_name: stream_group_paused
    type: gauge
    help: "1: the group is paused"
    key_labels: [datname, stream, grp]
    values: [paused]
    query_ref: stream_group
  - metric_name: stream_jobs_finished_total
    type: counter
    help: "Jobs acknowledged"
    key_labels: [datname, stream, grp]
    values: [finished_total]
    query_ref: stream_jobs
  - metric_name: stream_jobs_failed_attempts_total
    type: counter
    help: "Attempts released, rolled back or timed out"
    key_labels: [datname, stream, grp]
    values: [failed_attempts_total]
    query_ref: stream_jobs
  - metric_name: stream_jobs_dead_total
    type: counter
    help: "Jobs parked or moved to the dead-letter queue"
    key_labels: [datname, stream, grp]
    values: [dead_total]
    query_ref: stream_jobs
  - metric_name: stream_jobs_latency_seconds_total
    type: counter
    help: "Time from append to acknowledgement of all finished jobs"
    key_labels: [datname, stream, grp]
    values: [latency_seconds_total]
    query_ref: stream_jobs
  - metric_name: stream_health_problem
    type: gauge
    help: "1 for each group that is not ok in stream.health"
    key_labels: [datname, stream, grp, status, reason]
    values: [problem]
    query_ref: stream_health
  - metric_name: stream_stalled_oldest_seconds
    type: gauge
    help: "Age of the oldest job; the label says why jobs wait"
    key_labels: [datname, stream, grp, reason]
    values: [oldest_seconds]
    query_ref: stream_stalled
  - metric_name: stream_schedule_overdue_seconds
    type: gauge
    help: "Time since the next slot, or 0; NaN: unknown"
    key_labels: [datname, stream, schedule]
    values: [overdue_seconds]
    query_ref: stream_schedule
  - metric_name: stream_order_with_key_total
    type: counter
    help: "First deliveries with the order_key"
    key_labels: [datname, stream, grp]
    values: [with_key_total]
    query_ref: stream_order
  - metric_name: stream_order_without_key_total
    type: counter
    help: "First deliveries without the order_key"
    key_labels: [datname, stream, grp]
    values: [without_key_total]
    query_ref: stream_order
  - metric_name: stream_order_throttled
    type: gauge
    help: "1: all keys wait for overtaken entries"
    key_labels: [datname, stream, grp]
    values: [throttled]
    query_ref: stream_order
  - metric_name: stream_database_streams
    type: gauge
    help: "Streams, also those without metrics of their own"
    key_labels: [datname]
    values: [streams]
    query_ref: stream_database
  - metric_name: stream_database_groups
    type: gauge
    help: "Consumer groups, likewise"
    key_labels: [datname]
    values: [groups]
    query_ref: stream_database
  - metric_name: stream_database_lag_entries
    type: gauge
    help: "Undelivered entries of all groups"
    key_labels: [datname]
    values: [lag_entries]
    query_ref: stream_database
  - metric_name: stream_database_disk_bytes
    type: gauge
    help: "The checkpointed streams on disk, with free space"
    key_labels: [datname]
    values: [disk_bytes]
    query_ref: stream_database
  - metric_name: stream_delayed_overdue_entries
    type: gauge
    help: "Delayed entries that are due and not added"
    key_labels: [datname]
    values: [overdue_entries]
    query_ref: stream_delayed
  - metric_name: stream_delayed_overdue_seconds
    type: gauge
    help: "Lateness of the oldest delayed entry"
    key_labels: [datname]
    values: [overdue_seconds]
    query_ref: stream_delayed
  - metric_name: stream_task_late_seconds
    type: gauge
    help: "Time since a task became due or began to fail"
    key_labels: [datname, task]
    values: [late_seconds]
    query_ref: stream_task
  - metric_name: stream_blocking_transactions
    type: gauge
    help: "Open transactions that delay readers or writers"
    key_labels: [datname, stream]
    values: [transactions]
    query_ref: stream_blocking
  - metric_name: stream_blocking_seconds
    type: gauge
    help: "Age of the oldest blocking transaction, or 0"
    key_labels: [datname, stream]
    values: [seconds]
    query_ref: stream_blocking
  - metric_name: stream_blocking_prepared_seconds
    type: gauge
    help: "Age of the oldest transaction in doubt, or 0"
    key_labels: [datname, stream]
    values: [prepared_seconds]
    query_ref: stream_blocking
  - metric_name: stream_memory_size_bytes
    type: gauge
    help: "Memory of all streams: stream.memory"
    key_labels: []
    values: [size_bytes]
    query_ref: stream_memory
  - metric_name: stream_memory_used_bytes
    type: gauge
    help: "Memory in use"
    key_labels: []
    values: [used_bytes]
    query_ref: stream_memory
  - metric_name: stream_memory_free_bytes
    type: gauge
    help: "Memory not in use, with the reserves"
    key_labels: []
    values: [free_bytes]
    query_ref: stream_memory
  - metric_name: stream_memory_reserve_bytes
    type: gauge
    help: "Reserved for commits and consumers"
    key_labels: []
    values: [reserve_bytes]
    query_ref: stream_memory
  - metric_name: stream_memory_available_bytes
    type: gauge
    help: "Free memory without the reserves"
    key_labels: []
    values: [available_bytes]
    query_ref: stream_memory
  - metric_name: stream_memory_pinned_bytes
    type: gauge
    help: "Memory that neither eviction nor a checkpoint frees"
    key_labels: []
    values: [pinned_bytes]
    query_ref: stream_memory
  - metric_name: stream_journal_bytes
    type: gauge
    help: "The journal on disk"
    key_labels: [datname]
    values: [bytes]
    query_ref: stream_journal
  - metric_name: stream_journal_unsaved_bytes
    type: gauge
    help: "Journal bytes not yet checkpointed"
    key_labels: [datname]
    values: [unsaved_bytes]
    query_ref: stream_journal
  - metric_name: stream_journal_fold_size_bytes
    type: gauge
    help: "The setting stream.fold_size"
    key_labels: [datname]
    values: [fold_size_bytes]
    query_ref: stream_journal
  - metric_name: stream_journal_saved_age_seconds
    type: gauge
    help: "Time since the last checkpoint"
    key_labels: [datname]
    values: [saved_age_seconds]
    query_ref: stream_journal
  - metric_name: stream_journal_saving_duration_seconds
    type: gauge
    help: "Duration of the last checkpoint"
    key_labels: [datname]
    values: [saving_duration_seconds]
    query_ref: stream_journal
  - metric_name: stream_saving_info
    type: gauge
    help: "Always 1; the labels give the checkpoint status"
    key_labels: [datname, held_by, error]
    values: [info]
    query_ref: stream_saving
  - metric_name: stream_standby_promotable
    type: gauge
    help: "1 if the streams would be usable after a promotion; absent on a primary"
    key_labels: [datname]
    values: [promotable]
    query_ref: stream_standby
  - metric_name: stream_standby_unloaded_streams
    type: gauge
    help: "Streams that do not fit into the standby's memory"
    key_labels: [datname]
    values: [unloaded_streams]
    query_ref: stream_standby
  - metric_name: stream_standby_follower
    type: gauge
    help: "1: the standby of a follower, whose streams stay closed until promote()"
    key_labels: [datname]
    values: [follower]
    query_ref: stream_standby
  - metric_name: stream_published_info
    type: gauge
    help: "Always 1; the label says why entries reach nobody"
    key_labels: [datname, stream, problem]
    values: [info]
    query_ref: stream_published
  - metric_name: stream_slot_publishes
    type: gauge
    help: "1: this usable logical slot may carry a published stream"
    key_labels: [datname, slot]
    values: [publishes]
    query_ref: stream_slot
  - metric_name: stream_outbox_bytes
    type: gauge
    help: "The outbox on disk"
    key_labels: [datname]
    values: [bytes]
    query_ref: stream_outbox
  - metric_name: stream_follower_stopped
    type: gauge
    help: "1: a follower whose subscription is not running"
    key_labels: [datname]
    values: [stopped]
    query_ref: stream_follower
  - metric_name: stream_follower_uncopied_tables
    type: gauge
    help: "Tables that a follower has yet to copy"
    key_labels: [datname]
    values: [uncopied_tables]
    query_ref: stream_follower

queries:
  - query_name: stream
    query: |
      SELECT current_database() AS datname, stream, length AS entries,
        entries_added AS entries_added_total, bytes AS entries_memory_bytes,
        coalesce(extract(epoch FROM clock_ahead), 0) AS clock_ahead_seconds
      FROM (SELECT *, row_number() OVER (PARTITION BY clock_ahead > '1 second'
        ORDER BY entries_added DESC, stream) FROM stream.streams) s
      WHERE row_number <= 250
  - query_name: stream_disk
    query: |
      SELECT current_database() AS datname, stream, disk_bytes AS bytes,
        (num_nonnulls(maxlen, maxage, maxbytes) > 0 AND
          (length > 1.1 * maxlen OR disk_bytes > 1.1 * maxbytes OR length > 0 AND
            extract(epoch FROM now()) - split_part(first_id::text, '-', 1)::numeric / 1000 >
              1.1 * extract(epoch FROM maxage)) IS NOT TRUE)::int AS limited
      FROM stream.streams ORDER BY length DESC, stream LIMIT 500
  - query_name: stream_group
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
  - query_name: stream_jobs
    query: |
      SELECT current_database() AS datname, stream, grp, finished AS finished_total,
        failed AS failed_attempts_total, dead AS dead_total, latency_seconds AS latency_seconds_total
      FROM (SELECT *, row_number() OVER (PARTITION BY failed_in_a_row > 0
        ORDER BY finished DESC, stream, grp) FROM stream.progress) p
      WHERE row_number <= 250
  - query_name: stream_health
    query: |
      SELECT current_database() AS datname, coalesce(stream::text, '') AS stream,
        coalesce(grp, '') AS grp, status, reason, 1 AS problem
      FROM stream.health WHERE status <> 'ok' ORDER BY status, stream, grp LIMIT 500
  - query_name: stream_stalled
    query: |
      SELECT current_database() AS datname, stream, grp, reason,
        coalesce(extract(epoch FROM oldest), 0) AS oldest_seconds
      FROM stream.stalled ORDER BY oldest_seconds DESC, stream, grp, reason LIMIT 500
  - query_name: stream_schedule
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
  - query_name: stream_order
    query: |
      SELECT current_database() AS datname, stream, grp, with_key AS with_key_total,
        without_key AS without_key_total, throttled::int AS throttled
      FROM (SELECT *, row_number() OVER (PARTITION BY throttled OR without_key > 0
        ORDER BY with_key + without_key DESC, stream, grp) FROM stream.order_keys) k
      WHERE row_number <= 250
  - query_name: stream_database
    query: |
      SELECT current_database() AS datname, (SELECT count(*) FROM stream.streams) AS streams,
        count(*) AS groups, coalesce(sum(lag), 0) AS lag_entries,
        pg_total_relation_size('stream.shelf') + pg_total_relation_size('stream.state') AS disk_bytes
      FROM stream.groups
  - query_name: stream_delayed
    query: |
      SELECT current_database() AS datname, entries AS overdue_entries,
        coalesce(extract(epoch FROM since), 0) AS overdue_seconds
      FROM stream.overdue
  - query_name: stream_task
    query: |
      SELECT current_database() AS datname, task,
        coalesce(extract(epoch FROM max(late)), 0) AS late_seconds
      FROM unnest('{load,checkpoint,retention,delayed,notify}'::text[]) AS kinds(task)
        FULL JOIN (SELECT * FROM stream.tasks WHERE database = current_database()) t USING (task)
      GROUP BY task
  - query_name: stream_blocking
    query: |
      SELECT current_database() AS datname, s.stream, count(a.xid) AS transactions,
        coalesce(max(extract(epoch FROM a.xact_age)), 0) AS seconds,
        coalesce(max(extract(epoch FROM a.xact_age)) FILTER (WHERE a.state = 'prepared'), 0)
          AS prepared_seconds
      FROM stream.streams s LEFT JOIN stream.activity a ON a.stream = s.stream
        AND a.state NOT IN ('waiting', 'woken') AND (a.state <> 'open' OR a.reserved > 0)
      GROUP BY s.stream ORDER BY seconds DESC, max(s.entries_added) DESC, s.stream LIMIT 500
  - query_name: stream_memory
    query: |
      SELECT size AS size_bytes, used AS used_bytes, free AS free_bytes,
        set_aside + reserve AS reserve_bytes,
        greatest(free - set_aside - reserve, 0) AS available_bytes,
        (SELECT sum(bytes) FROM stream.memory_use WHERE kind IN ('held', 'state')) AS pinned_bytes
      FROM stream.memory
  - query_name: stream_journal
    query: |
      SELECT current_database() AS datname, journal_bytes AS bytes, unsaved_bytes,
        pg_size_bytes(current_setting('stream.fold_size')) AS fold_size_bytes,
        coalesce(extract(epoch FROM clock_timestamp() - last_round), 'NaN') AS saved_age_seconds,
        coalesce(extract(epoch FROM took), 'NaN') AS saving_duration_seconds
      FROM stream.folds
  - query_name: stream_saving
    query: |
      SELECT current_database() AS datname, coalesce(held_by, '') AS held_by,
        coalesce(error, '') AS error, 1 AS info
      FROM stream.folds
  - query_name: stream_standby
    query: |
      SELECT current_database() AS datname, promotable::int AS promotable,
        coalesce(unloaded_streams, 0) AS unloaded_streams,
        EXISTS (SELECT FROM stream.following)::int AS follower
      FROM stream.standby
  - query_name: stream_published
    query: |
      SELECT current_database() AS datname, stream, coalesce(problem, '') AS problem, 1 AS info
      FROM stream.published WHERE NOT pg_is_in_recovery()
      ORDER BY problem IS NULL, stream LIMIT 500
  - query_name: stream_slot
    query: |
      SELECT current_database() AS datname, slot_name AS slot,
        (slot_name IN (SELECT unnest(slots) FROM stream.published))::int AS publishes
      FROM pg_replication_slots
      WHERE database = current_database() AND wal_status IS DISTINCT FROM 'lost'
        AND NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_' AND NOT pg_is_in_recovery()
  - query_name: stream_outbox
    query: |
      SELECT current_database() AS datname, pg_total_relation_size('stream.outbox') AS bytes
      WHERE NOT pg_is_in_recovery()
  - query_name: stream_follower
    query: |
      SELECT current_database() AS datname,
        count(*) FILTER (WHERE state NOT IN ('copying', 'streaming')) AS stopped,
        coalesce(sum(tables - tables_copied), 0) AS uncopied_tables
      FROM stream.following WHERE NOT pg_is_in_recovery()
