/*
 * command_list.h
 *	  The commands of the Redis port.  Backends run them, and the listener routes by their flags.
 *
 * Define COMMAND before including this.  Its arguments are the fields of RespCommand in
 * resp/command.h.  Lookup is linear, so the frequent commands come first.  A row that
 * omits its EntryUse does not compile.
 */
#define W	CMD_WRITE
#define L	CMD_LOCAL
#define B	CMD_BATCHED
#define R	(CMD_BATCHED | CMD_PLAIN_READ)
#define G	(CMD_BATCHED | CMD_GROUPS_ONLY)
#define N	ENTRIES_IGNORED

COMMAND("XADD", cmd_xadd, -5, W | B, 1, 1, ENTRIES_ADDED, "Adds an entry to a stream.")
COMMAND("XACK", cmd_xack, -4, W | G | CMD_RELEASES, 1, 1, N, "Acknowledges entries.")
COMMAND("XREADGROUP", cmd_xreadgroup, -7, W | G | CMD_BLOCKS | CMD_DELIVERS, 0, 0, ENTRIES_READ,
		"Delivers entries to a consumer.", MISSING_XREADGROUP)
COMMAND("XREAD", cmd_xread, -4, R | CMD_BLOCKS, 0, 0, ENTRIES_READ,
		"Reads the entries after a position.")
COMMAND("MULTI", cmd_multi, 1, L | CMD_UNQUEUED, 0, 0, N, "Starts queueing commands.")
COMMAND("EXEC", cmd_exec, 1, CMD_UNQUEUED, 0, 0, N, "Runs the queued commands in one transaction.")
COMMAND("DISCARD", cmd_discard, 1, L | CMD_UNQUEUED, 0, 0, N, "Drops the queued commands.")
COMMAND("PING", cmd_ping, -1, L | B, 0, 0, N, "Tests the connection.")

COMMAND("XACKDEL", cmd_xackdel, -6, W | B | CMD_RELEASES, 1, 1, N,
		"Acknowledges and deletes entries.")
COMMAND("XAUTOCLAIM", cmd_xautoclaim, -6, W | G | CMD_DELIVERS, 1, 1, ENTRIES_READ,
		"Claims idle entries.", MISSING_EITHER)
COMMAND("XCFGSET", cmd_xcfgset, -2, W | B, 1, 1, N, "Configures deduplication.")
COMMAND("XCLAIM", cmd_xclaim, -6, W | G | CMD_DELIVERS, 1, 1, ENTRIES_READ,
		"Claims entries by id.", MISSING_EITHER)
COMMAND("XDEL", cmd_xdel, -3, W | B | CMD_RELEASES, 1, 1, N, "Deletes entries.")
COMMAND("XDELEX", cmd_xdelex, -5, W | B | CMD_RELEASES, 1, 1, N,
		"Deletes entries, with a result for each.")
COMMAND("XLEN", cmd_xlen, 2, R, 1, 1, ENTRIES_READ, "Counts the entries of a stream.")
COMMAND("XNACK", cmd_xnack, -7, W | G | CMD_DELIVERS, 1, 1, N,
		"Releases pending entries.", MISSING_EITHER)
COMMAND("XPENDING", cmd_xpending, -3, G, 1, 1, N, "Shows pending entries.", MISSING_EITHER)
COMMAND("XRANGE", cmd_xrange, -4, R, 1, 1, ENTRIES_READ, "Reads a range of entries.")
COMMAND("XREVRANGE", cmd_xrevrange, -4, R, 1, 1, ENTRIES_READ,
		"Reads a range of entries, newest first.")
COMMAND("XSETID", cmd_xsetid, -3, W | B, 1, 1, N, "Sets the last id of a stream.")
COMMAND("XTRIM", cmd_xtrim, -4, W | B | CMD_RELEASES, 1, 1, ENTRIES_BOUNDED,
		"Removes the oldest entries.")
COMMAND("XGROUP", NULL, -2, W | B | CMD_CONTAINER, 0, 0, N, "Manages consumer groups.")
COMMAND("XGROUP|CREATE", cmd_xgroup_create, -5, W | B, 2, 2, ENTRIES_BOUNDED,
		"Creates a group.", MISSING_XGROUP)
COMMAND("XGROUP|CREATECONSUMER", cmd_xgroup_createconsumer, 5, W | B, 2, 2, N,
		"Creates a consumer.", MISSING_XGROUP)
COMMAND("XGROUP|DELCONSUMER", cmd_xgroup_delconsumer, 5, W | B | CMD_RELEASES, 2, 2, N,
		"Deletes a consumer and its pending entries.", MISSING_XGROUP)
COMMAND("XGROUP|DESTROY", cmd_xgroup_destroy, 4, W | B, 2, 2, N, "Deletes a group.", MISSING_XGROUP)
COMMAND("XGROUP|SETID", cmd_xgroup_setid, -5, W | B, 2, 2, ENTRIES_BOUNDED,
		"Moves a group's position.", MISSING_XGROUP)
COMMAND("XGROUP|HELP", cmd_help, 2, L, 0, 0, N, "Lists the subcommands.")
COMMAND("XINFO", NULL, -2, B | CMD_CONTAINER, 0, 0, N, "Describes streams, groups and consumers.")
COMMAND("XINFO|CONSUMERS", cmd_xinfo_consumers, 4, G, 2, 2, N, "Lists the consumers of a group.")
COMMAND("XINFO|GROUPS", cmd_xinfo_groups, 3, B, 2, 2, ENTRIES_READ, "Lists the groups of a stream.")
COMMAND("XINFO|STREAM", cmd_xinfo_stream, -3, B, 2, 2, ENTRIES_READ, "Describes a stream.")
COMMAND("XINFO|HELP", cmd_help, 2, L, 0, 0, N, "Lists the subcommands.")

COMMAND("DBSIZE", cmd_dbsize, 1, 0, 0, 0, N, "Counts the readable streams.")
COMMAND("DEL", cmd_del, -2, W | B, 1, -1, ENTRIES_DROPPED, "Deletes streams and non-stream keys.")
COMMAND("EXISTS", cmd_exists, -2, B, 1, -1, N, "Counts the given keys that exist.")
COMMAND("FLUSHDB", cmd_flushdb, -1, W, 0, 0, ENTRIES_DROPPED, "Deletes all that the role owns.")
COMMAND("KEYS", cmd_keys, 2, 0, 0, 0, N, "Lists the readable streams that match a pattern.")
COMMAND("RENAME", cmd_rename, 3, W | B, 1, 2, ENTRIES_DROPPED,
		"Renames a stream, replacing the target.")
COMMAND("RENAMENX", cmd_renamenx, 3, W | B, 1, 2, ENTRIES_DROPPED,
		"Renames a stream unless the target exists.")
COMMAND("SCAN", cmd_scan, -2, 0, 0, 0, N, "Lists the readable streams in pages.")
COMMAND("TOUCH", cmd_exists, -2, B, 1, -1, N, "Same as EXISTS.")
COMMAND("TYPE", cmd_type, 2, B, 1, 1, N, "Returns the type of a key.")
COMMAND("UNLINK", cmd_del, -2, W | B, 1, -1, ENTRIES_DROPPED, "Same as DEL.")
COMMAND("EXPIRE", cmd_expire, -3, W | B, 1, 1, ENTRIES_EXPIRED,
		"Drops a stream after some seconds.")
COMMAND("PEXPIRE", cmd_expire, -3, W | B, 1, 1, ENTRIES_EXPIRED, "Like EXPIRE, in milliseconds.")
COMMAND("EXPIREAT", cmd_expireat, -3, W | B, 1, 1, ENTRIES_EXPIRED,
		"Drops a stream at a Unix time.")
COMMAND("PEXPIREAT", cmd_expireat, -3, W | B, 1, 1, ENTRIES_EXPIRED,
		"Like EXPIREAT, in milliseconds.")
COMMAND("EXPIRETIME", cmd_expiretime, 2, B, 1, 1, N, "Returns the Unix time when a stream expires.")
COMMAND("PEXPIRETIME", cmd_expiretime, 2, B, 1, 1, N, "Like EXPIRETIME, in milliseconds.")
COMMAND("TTL", cmd_ttl, 2, B, 1, 1, N, "Returns the seconds until a stream expires.")
COMMAND("PTTL", cmd_ttl, 2, B, 1, 1, N, "Like TTL, in milliseconds.")
COMMAND("PERSIST", cmd_persist, 2, W | B, 1, 1, N, "Cancels a stream's expiry.")
COMMAND("COPY", cmd_copy, -3, W | B, 1, 2, ENTRIES_COPIED, "Copies a stream with its groups.")
COMMAND("DUMP", cmd_dump, -2, 0, 1, 1, ENTRIES_READ, "Serializes a stream in Redis' format.")
COMMAND("RESTORE", cmd_restore, -4, W | B, 1, 1, ENTRIES_DROPPED, "Creates a stream from a dump.")
COMMAND("RESTORE-ASKING", cmd_restore, -4, W | B, 1, 1, ENTRIES_DROPPED, "Same as RESTORE.")
COMMAND("MEMORY", NULL, -2, CMD_CONTAINER, 0, 0, N, "Reports memory use.")
COMMAND("MEMORY|USAGE", cmd_memory_usage, -3, 0, 2, 2, ENTRIES_READ,
		"Returns the size of a stream in bytes.")
COMMAND("MEMORY|HELP", cmd_help, 2, L, 0, 0, N, "Lists the subcommands.")
COMMAND("OBJECT", NULL, -2, CMD_CONTAINER, 0, 0, N, "Describes a key.")
COMMAND("OBJECT|ENCODING", cmd_object_encoding, 3, 0, 2, 2, N, "Returns \"stream\".")
COMMAND("OBJECT|HELP", cmd_help, 2, L, 0, 0, N, "Lists the subcommands.")

COMMAND("SET", cmd_set, -3, W | B, 1, 1, N, "Stores a string.")
COMMAND("GET", cmd_get, 2, R, 1, 1, N, "Returns a string.")
COMMAND("GETDEL", cmd_getdel, 2, W | B, 1, 1, N, "Returns and deletes a string.")
COMMAND("HSET", cmd_hset, -4, W | B, 1, 1, N, "Sets fields of a hash.")
COMMAND("HGETALL", cmd_hgetall, 2, R, 1, 1, N, "Returns the fields of a hash.")
COMMAND("ZADD", cmd_zadd, -4, W | B, 1, 1, N, "Adds members to a sorted set.")
COMMAND("ZCARD", cmd_zcard, 2, R, 1, 1, N, "Counts the members of a sorted set.")
COMMAND("ZCOUNT", cmd_zcount, 4, R, 1, 1, N, "Counts the members in a range of scores.")
COMMAND("ZPOPMIN", cmd_zpopmin, -2, W | B, 1, 1, N, "Removes the members with the lowest scores.")
COMMAND("ZRANGEBYSCORE", cmd_zrangebyscore, -4, R, 1, 1, N,
		"Reads the members in a range of scores.")
COMMAND("ZREM", cmd_zrem, -3, W | B, 1, 1, N, "Removes members from a sorted set.")
COMMAND("EVALSHA", cmd_evalsha, -3, W | B, 0, 0, N, "Releases a lock of redis-py; there is no Lua.")
COMMAND("LLEN", cmd_other_type, 2, B, 1, 1, N, "Returns 0; there are no lists.")
COMMAND("SMEMBERS", cmd_other_type, 2, B, 1, 1, N, "Returns nothing; there are no sets.")

COMMAND("AUTH", cmd_hand_back, -2, L, 0, 0, N, "Logs in as a PostgreSQL role.")
COMMAND("ECHO", cmd_echo, 2, L | B, 0, 0, N, "Returns its argument.")
COMMAND("HELLO", cmd_hello, -1, L, 0, 0, N, "Chooses the protocol version.")
COMMAND("QUIT", cmd_quit, -1, L | CMD_UNQUEUED, 0, 0, N, "Closes the connection.")
COMMAND("RESET", cmd_hand_back, 1, L, 0, 0, N, "Resets the connection.")
COMMAND("SELECT", cmd_hand_back, 2, L, 0, 0, N, "Chooses a database of stream.redis_database.")
COMMAND("UNWATCH", cmd_unwatch, 1, L, 0, 0, N, "Lets EXEC run after a refused WATCH.")
COMMAND("CLIENT", NULL, -2, CMD_CONTAINER, 0, 0, N, "Manages the connection.")
COMMAND("CLIENT|GETNAME", cmd_client_getname, 2, L, 0, 0, N, "Returns the connection's name.")
COMMAND("CLIENT|ID", cmd_client_id, 2, L, 0, 0, N, "Returns the connection's id.")
COMMAND("CLIENT|NO-EVICT", cmd_client_switch, 3, L, 0, 0, N, "Does nothing.")
COMMAND("CLIENT|NO-TOUCH", cmd_client_switch, 3, L, 0, 0, N, "Does nothing.")
COMMAND("CLIENT|REPLY", cmd_client_reply, 3, L, 0, 0, N, "Accepts only ON.")
COMMAND("CLIENT|SETINFO", cmd_client_setinfo, 4, L, 0, 0, N, "Does nothing.")
COMMAND("CLIENT|SETNAME", cmd_client_setname, 3, L, 0, 0, N, "Names the connection.")
COMMAND("CLIENT|UNBLOCK", cmd_hand_back, -3, L, 0, 0, N, "Ends another client's blocking read.")
COMMAND("CLIENT|HELP", cmd_help, 2, L, 0, 0, N, "Lists the subcommands.")

COMMAND("INFO", cmd_info, -1, 0, 0, 0, N, "Describes the server.")
COMMAND("ROLE", cmd_role, 1, L, 0, 0, N, "Tells a primary from a standby.")
COMMAND("TIME", cmd_time, 1, L, 0, 0, N, "Returns the server's time.")
COMMAND("COMMAND", cmd_command_info, -1, L | CMD_CONTAINER, 0, 0, N, "Describes all commands.")
COMMAND("COMMAND|COUNT", cmd_command_count, 2, L, 0, 0, N, "Counts the commands.")
COMMAND("COMMAND|DOCS", cmd_command_docs, -2, L, 0, 0, N, "Returns summaries of commands.")
COMMAND("COMMAND|INFO", cmd_command_info, -2, L, 0, 0, N, "Returns arity, flags and key positions.")
COMMAND("COMMAND|HELP", cmd_help, 2, L, 0, 0, N, "Lists the subcommands.")
COMMAND("CONFIG", NULL, -2, CMD_CONTAINER, 0, 0, N, "Shows settings.")
COMMAND("CONFIG|GET", cmd_config_get, -3, L, 0, 0, N, "Returns the settings that match a pattern.")
COMMAND("CONFIG|HELP", cmd_help, 2, L, 0, 0, N, "Lists the subcommands.")

COMMAND("CLUSTER", cmd_cluster, -2, L | CMD_HIDDEN, 0, 0, N, NULL)
COMMAND("READONLY", cmd_cluster, 1, L | CMD_HIDDEN, 0, 0, N, NULL)
COMMAND("WATCH", cmd_watch, -2, L | CMD_HIDDEN, 0, 0, N, NULL)
COMMAND("POST", cmd_http, -1, L | CMD_HIDDEN | CMD_UNQUEUED, 0, 0, N, NULL)
COMMAND("HOST:", cmd_http, -1, L | CMD_HIDDEN | CMD_UNQUEUED, 0, 0, N, NULL)

#undef W
#undef L
#undef B
#undef R
#undef G
#undef N
