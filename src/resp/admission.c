/*
 * admission.c
 *	  Which Redis clients a backend may serve.
 *
 * The server authenticates the listener's connection, which comes from a local address where
 * pg_hba.conf often says "trust".  So the hook looks up the real client's line as well, and the
 * first exchange verifies the password unless the server has done so.  The startup option that
 * names the client only adds checks, so nothing is gained by forging it.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "common/cryptohash.h"
#include "common/ip.h"
#include "libpq/auth.h"
#include "libpq/crypt.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "compat.h"
#include "resp/admission.h"

/* What the hook found out about the client for which this session was started. */
static struct
{
	char	   *address;		/* NULL in other sessions */
	UserAuth	method;			/* of the client's line in pg_hba.conf */
	bool		password_verified;
	RoleVersion role_version;
}			login;

static ClientAuthentication_hook_type previous_hook;

static bool
is_password_method(UserAuth method)
{
	return method == uaSCRAM || method == uaMD5 || method == uaPassword;
}

static void
compute_version(const char *state, RoleVersion *role_version)
{
	pg_cryptohash_ctx *hash = pg_cryptohash_create(PG_SHA256);

	if (pg_cryptohash_init(hash) < 0 ||
		pg_cryptohash_update(hash, (const uint8 *) state, strlen(state)) < 0 ||
		pg_cryptohash_final(hash, role_version->bytes, sizeof(role_version->bytes)) < 0)
		elog(ERROR, "could not compute a digest: %s", pg_cryptohash_error(hash));
	pg_cryptohash_free(hash);
}

/*
 * Every round needs the role version, and the digest costs as much as a command, so the last is
 * kept.
 */
static void
get_role_version(HeapTuple role, RoleVersion *role_version)
{
	static char *last_state;
	static RoleVersion last_version;
	Oid			oid = ((Form_pg_authid) GETSTRUCT(role))->oid;
	bool		isnull;
	Datum		datum = SysCacheGetAttr(AUTHOID, role, Anum_pg_authid_rolpassword, &isnull);
	char	   *state = psprintf("%u %s", oid, isnull ? "" : TextDatumGetCString(datum));

	if (last_state == NULL || strcmp(state, last_state) != 0)
	{
		char	   *outdated = last_state;

		compute_version(state, role_version);
		last_state = MemoryContextStrdup(TopMemoryContext, state);
		last_version = *role_version;
		if (outdated != NULL)
			pfree(outdated);
	}
	*role_version = last_version;
	pfree(state);
}

static void
report_refusal(int level, const char *reason, const char *hint)
{
	ereport(level,
			(errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
			 errmsg(EXCHANGE_REFUSAL_PREFIX "%s is refused as role \"%s\" in database \"%s\": %s",
					login.address, MyProcPort->user_name, MyProcPort->database_name, reason),
			 hint != NULL ? errhint("%s", hint) : 0,
			 errhidestmt(true)));
}

pg_noreturn static void
refuse_login(const char *reason, const char *hint)
{
	report_refusal(FATAL, reason, hint);
	pg_unreachable();
}

/* The line of pg_hba.conf for the same role and database, but the client's address. */
static HbaLine *
client_hba_line(const Port *port, bool tls)
{
	struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
	struct addrinfo *address = NULL;
	Port		client = *port;

	if (pg_getaddrinfo_all(login.address, NULL, &hints, &address) != 0)
		refuse_login("invalid address", NULL);
	memcpy(&client.raddr.addr, address->ai_addr, address->ai_addrlen);
	client.raddr.salen = address->ai_addrlen;
	pg_freeaddrinfo_all(hints.ai_family, address);
	client.remote_hostname = NULL;
	client.remote_hostname_resolv = 0;
	client.ssl_in_use = tls;
	client.gss = NULL;
	hba_getauthmethod(&client);
	return client.hba;
}

static void
check_client(const Port *port, const char *option)
{
	bool		tls = strncmp(option, EXCHANGE_LOGIN_TLS, strlen(EXCHANGE_LOGIN_TLS)) == 0;
	const char *address = strchr(option, '/') != NULL ? strchr(option, '/') + 1 : option;
	HeapTuple	role;
	HbaLine    *line;
	bool		is_superuser;

	login.address = MemoryContextStrdup(TopMemoryContext, address);
	login.address[strcspn(login.address, " ")] = '\0';

	/* This is the cached row against which the server has just verified the password. */
	role = SearchSysCache1(AUTHNAME, CStringGetDatum(port->user_name));
	if (!HeapTupleIsValid(role))
		refuse_login("the role does not exist", NULL);
	get_role_version(role, &login.role_version);
	is_superuser = ((Form_pg_authid) GETSTRUCT(role))->rolsuper;
	ReleaseSysCache(role);
	if (is_superuser)
		refuse_login("the role is a superuser", "Use a role without SUPERUSER.");

	line = client_hba_line(port, tls);
	if (line->auth_method == uaImplicitReject)
		refuse_login(tls ? "no pg_hba.conf entry for it with TLS" :
					 "no pg_hba.conf entry for it without TLS",
					 "Add a host or hostssl line for the client's address.");
	if (line->auth_method == uaReject)
		refuse_login(psprintf("line %d of pg_hba.conf rejects it", line->linenumber), NULL);
	if ((line->auth_method != uaTrust && !is_password_method(line->auth_method)) ||
		line->clientcert != clientCertOff)
		refuse_login(psprintf("line %d of pg_hba.conf has an unsupported method", line->linenumber),
					 "Use scram-sha-256, md5, password or trust, without clientcert.");
	login.method = line->auth_method;
	login.password_verified = is_password_method(port->hba->auth_method);
}

static void
authentication_hook(Port *port, int status)
{
	const char *options = port->cmdline_options;

	if (status == STATUS_OK && options != NULL &&
		strncmp(options, EXCHANGE_LOGIN_OPTION, strlen(EXCHANGE_LOGIN_OPTION)) == 0)
		check_client(port, options + strlen(EXCHANGE_LOGIN_OPTION));
	if (previous_hook != NULL)
		previous_hook(port, status);
}

void
admission_init(void)
{
	previous_hook = ClientAuthentication_hook;
	ClientAuthentication_hook = authentication_hook;
}

bool
admission_claimed(void)
{
	return login.address != NULL;
}

/* The functions below return the reason for a refusal, or NULL. */

static const char *
check_role_row(HeapTuple role)
{
	Form_pg_authid form = (Form_pg_authid) GETSTRUCT(role);
	bool		isnull;
	Datum		until = SysCacheGetAttr(AUTHOID, role, Anum_pg_authid_rolvaliduntil, &isnull);

	if (strcmp(NameStr(form->rolname), MyProcPort->user_name) != 0)
		return "the role was renamed";
	if (!form->rolcanlogin || form->rolconnlimit == 0)
		return "the role is not permitted to log in";
	if (!isnull && DatumGetTimestampTz(until) < GetCurrentTimestamp())
		return "the role is past its VALID UNTIL";
	return NULL;
}

static const char *
check_database(ExchangeEnd *end)
{
	HeapTuple	database = SearchSysCache1(DATABASEOID, ObjectIdGetDatum(MyDatabaseId));
	bool		open = false;

	if (HeapTupleIsValid(database))
	{
		Form_pg_database form = (Form_pg_database) GETSTRUCT(database);

		open = form->datallowconn && form->datconnlimit != 0;
		end->database_limit = form->datconnlimit;
		ReleaseSysCache(database);
	}
	if (!open)
		return "the database does not accept connections";
	if (DatabaseAclCheck(MyDatabaseId, GetSessionUserId(), ACL_CONNECT) != ACLCHECK_OK)
		return "the role lacks CONNECT on the database";
	return NULL;
}

/* The current user differs from the session's if the role has a setting "role". */
static const char *
check_privileges(Oid procedure)
{
	Oid			session = GetSessionUserId();

	if (superuser_arg(session) || superuser())
		return "the role is a superuser, or becomes one by its setting \"role\"";
	if (!CanSetRole(session, GetUserId()))
		return "the role is no longer a member of the one in its setting \"role\"";
	if (!SearchSysCacheExists1(PROCOID, ObjectIdGetDatum(procedure)) ||
		ProcedureAclCheck(procedure, session, ACL_EXECUTE) != ACLCHECK_OK ||
		(GetUserId() != session &&
		 ProcedureAclCheck(procedure, GetUserId(), ACL_EXECUTE) != ACLCHECK_OK))
		return "the role lacks EXECUTE on stream.redis_serve";
	return NULL;
}

static const char *
check_role(Oid procedure, ExchangeEnd *end)
{
	HeapTuple	role = SearchSysCache1(AUTHOID, ObjectIdGetDatum(GetSessionUserId()));
	const char *reason;

	if (!HeapTupleIsValid(role))
		return "the role was dropped";
	get_role_version(role, &end->role_version);
	end->role_limit = ((Form_pg_authid) GETSTRUCT(role))->rolconnlimit;
	reason = check_role_row(role);
	ReleaseSysCache(role);
	if (reason == NULL)
		reason = check_database(end);
	return reason != NULL ? reason : check_privileges(procedure);
}

static const char *
check_password(const char *password)
{
	const char *detail = NULL;
	char	   *stored;

	stored = get_role_password(MyProcPort->user_name, &detail);
	if (stored == NULL)
		return "a password was given, but the role has none";
	if (login.method == uaSCRAM && get_password_type(stored) != PASSWORD_TYPE_SCRAM_SHA_256)
		return "pg_hba.conf requires SCRAM, but the role has an MD5 password";
	if (!login.password_verified &&
		plain_crypt_verify(MyProcPort->user_name, stored, password, &detail) != STATUS_OK)
		return "the password does not match";
	return NULL;
}

/* Fields can be binary, so they cannot be converted.  Clients that know the encoding work. */
static void
warn_of_encoding(void)
{
	if (GetDatabaseEncoding() != PG_UTF8 && GetDatabaseEncoding() != PG_SQL_ASCII)
		ereport(WARNING,
				(errmsg("the Redis endpoint does not convert text for database \"%s\" "
						"with encoding %s",
						MyProcPort->database_name, GetDatabaseEncodingName()),
				 errdetail("Redis clients use UTF-8, so they and SQL see each other's non-ASCII "
						   "names and values garbled."),
				 errhint("Use a UTF8 database, or set the clients to this encoding.")));
}

ExchangeOutcome
admission_complete_login(Oid procedure, const char *password, ExchangeEnd *end)
{
	const char *reason = check_role(procedure, end);

	if (reason == NULL && memcmp(&login.role_version, &end->role_version, sizeof(RoleVersion)) != 0)
		return EXCHANGE_STALE;

	/* Many clients send a command before AUTH, so that is not worth logging. */
	if (password == NULL && login.method != uaTrust)
		return EXCHANGE_REFUSED;
	if (reason == NULL && password != NULL)
		reason = check_password(password);
	if (reason == NULL)
	{
		warn_of_encoding();
		return EXCHANGE_ADMITTED;
	}
	report_refusal(LOG_SERVER_ONLY, reason,
				   "The Redis endpoint admits roles with LOGIN and EXECUTE on stream.redis_serve, "
				   "except superusers. It verifies a password even under \"trust\".");
	return EXCHANGE_REFUSED;
}

/* A refusal is not logged here: the listener repeats the login, which logs it. */
ExchangeOutcome
admission_check(Oid procedure, const RoleVersion *role_version, ExchangeEnd *end)
{
	if (check_role(procedure, end) != NULL)
		return EXCHANGE_REFUSED;
	return memcmp(role_version, &end->role_version, sizeof(RoleVersion)) == 0 ?
		EXCHANGE_ADMITTED : EXCHANGE_STALE;
}
