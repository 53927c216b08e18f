/*
 * common.c
 *	  What the files of the command API share.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/timestamp.h"

#include "api/common.h"
#include "api/inspect.h"
#include "heap/delay_table.h"
#include "heap/version.h"
#include "load/follower.h"
#include "xact/pend.h"

#define BRIEF_WAIT_MS	100
#define MAX_RENAMES		100		/* that open_by_number follows */

bool
api_is_follower(void)
{
	return follower_state().following;
}

Db *
api_use_for_view(const char *what)
{
	Db		   *db = strm_db_loaded();

	/* A standby may have loaded the database before it became a follower. */
	if ((db == NULL || pg_atomic_read_u32(&db->load) == LOAD_STANDBY) && strm_shmem_ready() &&
		api_is_follower())
		return NULL;
	return strm_use(what, false);
}

TimestampTz
view_deadline(void)
{
	return GetCurrentTimestamp() + VIEW_WAIT_MS * 1000;
}

void
run_as(Oid role, void (*work) (void *arg), void *arg)
{
	Oid			caller;
	int			context;

	/* after an error, the abort restores the caller */
	GetUserIdAndSecContext(&caller, &context);
	SetUserIdAndSecContext(role, context | SECURITY_LOCAL_USERID_CHANGE);
	work(arg);
	SetUserIdAndSecContext(caller, context);
}

typedef struct BriefWork
{
	void		(*work) (void *arg);
	void	   *arg;
} BriefWork;

static void
work_briefly(void *arg)
{
	const BriefWork *brief = arg;

	if (LockTimeout == 0 || LockTimeout > BRIEF_WAIT_MS)
		LockTimeout = BRIEF_WAIT_MS;
	brief->work(brief->arg);
	/* the timeout may have fired just as a wait ended */
	CHECK_FOR_INTERRUPTS();
}

ErrorData *
try_briefly(void (*work) (void *arg), void *arg)
{
	BriefWork	brief = {work, arg};
	int			usual = LockTimeout;
	ErrorData  *error = strm_try(work_briefly, &brief);
	int			category = error != NULL ? ERRCODE_TO_CATEGORY(error->sqlerrcode) : 0;

	LockTimeout = usual;
	if (category == ERRCODE_OPERATOR_INTERVENTION || category == ERRCODE_TRANSACTION_ROLLBACK ||
		(category == ERRCODE_INTERNAL_ERROR && error->sqlerrcode != ERRCODE_DATA_CORRUPTED))
		ReThrowError(error);
	return error;
}

void
error_prefix(ErrorData *error, const char *what)
{
	error->message = psprintf("%s: %s", what,
							  error->sqlerrcode == ERRCODE_LOCK_NOT_AVAILABLE
							  ? "another transaction is changing it" : error->message);
}

void
error_warn(const ErrorData *error)
{
	ereport(WARNING,
			(errcode(error->sqlerrcode),
			 errmsg_internal("%s", error->message),
			 error->detail ? errdetail_internal("%s", error->detail) : 0,
			 error->hint ? errhint("%s", error->hint) : 0));
}

void
refuse_if_held(const Target *t)
{
	EngHandle	own = target_part(t);
	TransactionId holder;

	if (!strm_lock(t->ss, t->id, LW_SHARED))
		return;
	holder = strm_part_other(t->ss, own, own != 0 ? PART_EXCLUSIVE : PART_CLOSING);
	strm_unlock(t->ss);
	if (TransactionIdIsValid(holder))
		raise_held(t);
}

void
raise_held(const Target *t)
{
	ereport(ERROR,
			(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
			 errmsg("another transaction is changing stream \"%.*s\"", (int) t->len, t->name)));
}

/* --- streams by number --- */

/* The stream's name for this transaction; NULL: it has another number, or is dropped. */
static char *
name_if_numbered(SharedStream *ss, int64 id, int64 stored_id)
{
	char		name[STREAM_NAME_MAX];
	uint32		len;
	bool		match;
	const NameChange *renamed;
	const Pend *pend;

	if (!strm_lock(ss, id, LW_SHARED))
		return NULL;
	match = ss->stored_id == stored_id && ss->state != SS_DROPPED;
	len = ss->name_len;
	memcpy(name, STRM_PTR(char, ss->name), len);
	strm_unlock(ss);
	pend = match ? pend_find(ss, id) : NULL;
	if (!match || (pend != NULL && pend->dropped))
		return NULL;
	renamed = names_of_stream(id);
	return renamed != NULL ? pnstrdup(renamed->name, renamed->len) : pnstrdup(name, len);
}

static char *
name_in_memory(Db *db, int64 stored_id)
{
	StreamRef  *refs;
	int64		unused;
	int			n = strm_registry_all(db, &refs, &unused);
	char	   *name = NULL;

	for (int i = 0; i < n && name == NULL; i++)
		name = name_if_numbered(refs[i].ss, refs[i].id, stored_id);
	if (refs != NULL)
		pfree(refs);
	return name;
}

bool
open_by_number(Db *db, int64 stored_id, Target *t)
{
	char	   *name = delay_stream_name(stored_id);

	/* a stream gets its catalog row when its transaction commits */
	for (Pend *p = pend_first(); p != NULL && name == NULL; p = p->next)
		name = name_if_numbered(p->ss, p->id, stored_id);
	for (int renames = 0; name != NULL; renames++)
	{
		(void) strm_open_view(db, name, strlen(name), view_deadline(), t);
		if (t->ss != NULL && t->stored_id == stored_id)
			return true;
		if (t->expired && t->stored_id == stored_id)
			return false;
		if (renames == MAX_RENAMES)
			raise_held(t);
		CHECK_FOR_INTERRUPTS();
		/* the old name may be gone a moment before the new one leads to the stream */
		if (renames > 0)
			pg_usleep(1000);
		name = name_in_memory(db, stored_id);
	}
	return false;
}

/* --- arguments --- */

KeyArg
api_key(const char *name, uint32 len)
{
	KeyArg		k = {name, len};

	if (k.len > STREAM_NAME_MAX)
		ereport(ERROR,
				(errcode(ERRCODE_NAME_TOO_LONG),
				 errmsg("name of a stream is too long"),
				 errdetail("The name is %u bytes long; the maximum is %d.",
						   k.len, STREAM_NAME_MAX)));
	return k;
}

NameArg
api_name(const char *name, uint32 len, const char *argument)
{
	NameArg		a = {name, len};

	if (a.len > GROUP_NAME_MAX)
		ereport(ERROR,
				(errcode(ERRCODE_NAME_TOO_LONG),
				 errmsg("name of a consumer group or consumer is too long"),
				 errdetail("Argument \"%s\" is %u bytes long; the maximum is %d.",
						   argument, a.len, GROUP_NAME_MAX)));
	return a;
}

void
bad_option(const char *message, const char *hint)
{
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("%s", message),
			 hint ? errhint("%s", hint) : 0));
}

int64
not_negative(OptInt option, const char *name, int64 absent)
{
	if (option.given && option.value < 0)
		bad_option(psprintf("%s must not be negative", name), NULL);
	return option.given ? option.value : absent;
}

int64
positive(OptInt option, const char *name, int64 absent)
{
	if (option.given && option.value <= 0)
		bad_option(psprintf("%s must be positive", name), NULL);
	return option.given ? option.value : absent;
}

void
open_group(Db *db, KeyArg key, NameArg grp, uint32 need, bool write, GroupTarget *gt)
{
	if (!strm_open_group(db, key.name, key.len, grp.name, grp.len, need, write, gt))
		strm_raise_missing(key.name, key.len);
}

/* --- the extension --- */

Oid
api_schema(void)
{
	return strm_schema_oid();
}

void
api_check_version(void)
{
	strm_check_sql_version();
}
