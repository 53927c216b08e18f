/*
 * rows.h
 *	  Columns of the journal tables.
 */
#ifndef STREAM_JOURNAL_ROWS_H
#define STREAM_JOURNAL_ROWS_H

enum
{
	Anum_journal_num = 1,
	Anum_journal_piece_set,
	Anum_journal_piece,
	Anum_journal_crc,
	Anum_journal_bytes,
	Natts_journal = Anum_journal_bytes
};

/* columns of stream.shelf */
enum
{
	Anum_shelf_stream_id = 1,
	Anum_shelf_id,
	Anum_shelf_before,
	Anum_shelf_bytes_before,
	Anum_shelf_crc,
	Anum_shelf_bytes,
	Natts_shelf = Anum_shelf_bytes
};

/* columns of stream.state */
enum
{
	Anum_state_stream_id = 1,
	Anum_state_piece,
	Anum_state_crc,
	Anum_state_bytes,
	Natts_state = Anum_state_bytes
};

/* columns of stream.catalog */
enum
{
	Anum_catalog_id = 1,
	Anum_catalog_name,
	Anum_catalog_owner,
	Anum_catalog_node_max_bytes,
	Anum_catalog_node_max_entries,
	Natts_catalog = Anum_catalog_node_max_entries
};

/* columns of stream.privilege */
enum
{
	Anum_privilege_stream_id = 1,
	Anum_privilege_grantee,
	Anum_privilege_privileges,
	Natts_privilege = Anum_privilege_privileges
};

/* columns of stream.default_privilege */
enum
{
	Anum_default_privilege_owner = 1,
	Anum_default_privilege_grantee,
	Anum_default_privilege_privileges,
	Natts_default_privilege = Anum_default_privilege_privileges
};

/* columns of stream.delay; the last one came with version 0.3.0 */
enum
{
	Anum_delay_id = 1,
	Anum_delay_due,
	Anum_delay_stream_id,
	Anum_delay_fields,
	Anum_delay_dedup_key,
	Natts_delay = Anum_delay_dedup_key
};

/* columns of stream.redis_keys */
enum
{
	Anum_side_owner = 1,
	Anum_side_origin,
	Anum_side_expires,
	Anum_side_score,
	Anum_side_type,
	Anum_side_key,
	Anum_side_tag,
	Anum_side_member,
	Anum_side_value,
	Natts_side = Anum_side_value
};

#endif							/* STREAM_JOURNAL_ROWS_H */
