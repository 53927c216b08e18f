/*
 * errors.c
 *	  Classifying the errors of commands.
 *
 * Released SQLSTATEs are coarser than the kinds, so some kinds also go by the start of the
 * untranslated format string, which holds no user data.  test/t/redis_replies.pl provokes each.
 */
#include "postgres.h"

#include "api/errors.h"

#define ERRCODE_ID_TOO_LOW	MAKE_SQLSTATE('S', 'T', '0', '0', '1')

typedef struct ErrorPattern
{
	int			sqlstate;
	const char *format_prefix;
	ApiError	kind;
} ErrorPattern;

static const ErrorPattern patterns[] = {
	{ERRCODE_UNDEFINED_OBJECT, "stream ", API_NO_STREAM},
	{ERRCODE_UNDEFINED_OBJECT, "consumer group ", API_NO_GROUP},
	{ERRCODE_DUPLICATE_OBJECT, "stream ", API_STREAM_EXISTS},
	{ERRCODE_DUPLICATE_OBJECT, "consumer group ", API_GROUP_EXISTS},
	{ERRCODE_ID_TOO_LOW, "the id of an entry must be greater than 0-0", API_ID_ZERO},
	{ERRCODE_ID_TOO_LOW, "", API_ID_TOO_LOW},
	{ERRCODE_PROGRAM_LIMIT_EXCEEDED, "stream \"%.*s\" has no ids left", API_IDS_EXHAUSTED},
	{ERRCODE_INVALID_PARAMETER_VALUE, "last_id is smaller than max_", API_BELOW_GIVEN_DELETED},
	{ERRCODE_INVALID_PARAMETER_VALUE, "last_id is smaller than the greatest ", API_BELOW_DELETED},
	{ERRCODE_INVALID_PARAMETER_VALUE, "last_id is smaller than the id ", API_BELOW_LAST_ENTRY},
	{ERRCODE_INVALID_PARAMETER_VALUE, "entries_added is smaller ", API_BELOW_LENGTH},
	{ERRCODE_WRONG_OBJECT_TYPE, "key ", API_WRONG_TYPE},
	{ERRCODE_INSUFFICIENT_PRIVILEGE, "", API_DENIED},
	{ERRCODE_READ_ONLY_SQL_TRANSACTION, "", API_READ_ONLY},
	{ERRCODE_OUT_OF_MEMORY, "", API_OUT_OF_MEMORY},
	{ERRCODE_T_R_DEADLOCK_DETECTED, "", API_TRANSIENT},
	{ERRCODE_T_R_SERIALIZATION_FAILURE, "", API_TRANSIENT},
	{ERRCODE_LOCK_NOT_AVAILABLE, "", API_TRANSIENT},
	{ERRCODE_SNAPSHOT_TOO_OLD, "", API_TRANSIENT},
	{ERRCODE_QUERY_CANCELED, "", API_CANCELED},
	{ERRCODE_DISK_FULL, "", API_INTERNAL},
};

ApiError
api_error_kind(const ErrorData *error)
{
	const char *format = error->message_id;
	int			category = ERRCODE_TO_CATEGORY(error->sqlerrcode);

	if (error->sqlerrcode == ERRCODE_INVALID_BINARY_REPRESENTATION && error->detail != NULL)
		return strcmp(error->detail, "It is too short.") == 0 ||
			strcmp(error->detail, "The checksum is wrong.") == 0
			? API_BAD_CHECKSUM : API_BAD_PAYLOAD;
	if (format == NULL || strcmp(format, "%s") == 0)
		format = error->message != NULL ? error->message : "";
	for (size_t i = 0; i < lengthof(patterns); i++)
	{
		const ErrorPattern *pattern = &patterns[i];

		if (pattern->sqlstate == error->sqlerrcode &&
			strncmp(format, pattern->format_prefix, strlen(pattern->format_prefix)) == 0)
			return pattern->kind;
	}
	if (category == ERRCODE_INTERNAL_ERROR || category == ERRCODE_SYSTEM_ERROR)
		return API_INTERNAL;
	return API_ERROR_OTHER;
}
