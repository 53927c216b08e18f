/*
 * throttle.c
 *	  Which logins may run at the same time.
 *
 * A login holds a backend until the server answers, which auth_delay or an expensive password hash
 * can put off for long.  So no role and no address gets all the places, credentials that have not
 * been accepted yet get only some, and those that have just been refused get half of these.
 */
#include <string.h>

#include "listener/listener.h"

#define LOGINS_MAX				8
#define LOGINS_PER_ROLE			4
#define UNPROVEN_MIN			3	/* more than one role can take */
#define UNPROVEN_MAX			6
#define UNPROVEN_PER_ADDRESS	4
#define UNPROVEN_PER_ROLE		2

/* Copied, since a client may be gone before the scheduler's pass ends. */
typedef struct Login
{
	const Role *role;
	Prospect	prospect;
	bool		has_digest;
	uint8_t		digest[DIGEST_SIZE];
	char		address[CLIENT_ADDRESS_MAX];
} Login;

/* Those that are running, or for which room is being made in this pass. */
static Login logins[LOGINS_MAX];
static int	login_count;

void
throttle_reset(void)
{
	login_count = 0;
}

void
throttle_count(const Client *client)
{
	const Request *request = &client->request;
	Login	   *login = &logins[login_count++];

	Assert(login_count <= LOGINS_MAX);
	*login = (Login) {request->credential->role, request->prospect, request->needs_login};
	memcpy(login->digest, request->digest, DIGEST_SIZE);
	memcpy(login->address, client->address, sizeof(login->address));
}

/* About half of a small pool is kept for clients that are logged in. */
static int
unproven_max(void)
{
	int			half = quota_of(QUOTA_SERVER, NULL, 0)->limit / 2;

	return half < UNPROVEN_MIN ? UNPROVEN_MIN : half < UNPROVEN_MAX ? half : UNPROVEN_MAX;
}

static bool
allows_unproven(const Client *client)
{
	const Role *role = client->request.credential->role;
	int			all = 0;
	int			of_role = role->abandoned_logins;
	int			of_address = 0;
	int			bad = 0;
	int			bad_of_role = 0;

	for (const Login *login = logins; login < logins + login_count; login++)
	{
		if (login->prospect == PROSPECT_GOOD)
			continue;
		all++;
		of_role += login->role == role;
		of_address += strcmp(login->address, client->address) == 0;
		bad += login->prospect == PROSPECT_BAD;
		bad_of_role += login->prospect == PROSPECT_BAD && login->role == role;
	}
	if (client->request.prospect == PROSPECT_BAD && (bad >= unproven_max() / 2 || bad_of_role > 0))
		return false;
	return all < unproven_max() && of_role < UNPROVEN_PER_ROLE && of_address < UNPROVEN_PER_ADDRESS;
}

bool
throttle_allows(const Client *client)
{
	const Request *request = &client->request;
	const Role *role = request->credential->role;
	int			of_role = role->abandoned_logins;

	if (login_count == LOGINS_MAX)
		return false;
	for (const Login *login = logins; login < logins + login_count; login++)
	{
		/* The result of that login will hold for this one, too. */
		if (request->needs_login && login->has_digest &&
			memcmp(login->digest, request->digest, DIGEST_SIZE) == 0)
			return false;
		of_role += login->role == role;
	}
	return of_role < LOGINS_PER_ROLE &&
		(request->prospect == PROSPECT_GOOD || allows_unproven(client));
}
