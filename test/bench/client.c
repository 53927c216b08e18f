/*
 * client.c
 *	  A load generator that, unlike pgbench, counts the entries it receives.
 *
 *	client CONNINFO SECONDS RATE SCRIPT...
 *
 * Each script gets a connection and a thread.  Its statements are separated by semicolons;
 * queues.py describes them.
 *
 * With a RATE of 0 the scripts run until time is up or they find nothing, and the entries received
 * per second are printed.
 *
 * Otherwise a script whose first statement has a parameter is a producer.  It runs RATE times a
 * second and is passed the time at which it was due, so that a stall counts against every entry it
 * delays.  The others poll.  They return that time in their third column, and for each entry the
 * times at which it was acknowledged and due are printed, in seconds from the start.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <libpq-fe.h>

#define MAX_CLIENTS 128
#define MAX_STATEMENTS 3
#define POLL_MICROSECONDS 5000

typedef struct Client
{
	pthread_t	thread;
	PGconn	   *conn;
	int			statements;
	bool		has_parameter[MAX_STATEMENTS];
	double		phase;			/* spreads the producers over their interval */
	long		received;
} Client;

static const char names[MAX_STATEMENTS][2] = {"1", "2", "3"};
static Client clients[MAX_CLIENTS];
static double start;
static double seconds;
static double rate;

[[noreturn]] static void
die(const char *message)
{
	fprintf(stderr, "client: %s\n", message);
	_exit(1);
}

static double
elapsed(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (double) now.tv_sec + (double) now.tv_nsec / 1e9 - start;
}

static PGresult *
checked(const Client *client, PGresult *result)
{
	if (PQresultStatus(result) != PGRES_COMMAND_OK && PQresultStatus(result) != PGRES_TUPLES_OK)
		die(PQerrorMessage(client->conn));
	return result;
}

static void
prepare(Client *client, const char *conninfo, char *script)
{
	client->conn = PQconnectdb(conninfo);
	if (PQstatus(client->conn) != CONNECTION_OK)
		die(PQerrorMessage(client->conn));
	for (char *sql = strtok(script, ";"); sql != NULL; sql = strtok(NULL, ";"))
	{
		if (client->statements == MAX_STATEMENTS)
			die("too many statements");
		PQclear(checked(client, PQprepare(client->conn, names[client->statements], sql, 0, NULL)));
		client->has_parameter[client->statements++] = strstr(sql, "$1") != NULL;
	}
}

static PGresult *
execute(Client *client, int statement, const char *parameter)
{
	PGresult   *result = PQexecPrepared(client->conn, names[statement],
										client->has_parameter[statement], &parameter,
										NULL, NULL, 0);

	if (PQnfields(checked(client, result)) > 1)
		client->received += PQntuples(result);
	return result;
}

/* Returns the first column as an array literal, which the caller frees. */
static char *
first_column(const PGresult *result)
{
	char	   *array = NULL;
	size_t		size;
	FILE	   *out = open_memstream(&array, &size);

	if (out == NULL || fputc('{', out) == EOF)
		die("out of memory");
	for (int row = 0; row < PQntuples(result); row++)
		fprintf(out, "%s%s", row == 0 ? "" : ",", PQgetvalue(result, row, 0));
	fputc('}', out);
	fclose(out);
	return array;
}

static void *
consume(void *arg)
{
	Client	   *client = arg;
	char	   *array = NULL;

	while (elapsed() < seconds)
	{
		PGresult   *first = execute(client, 0, array != NULL ? array : "{}");
		int			rows = PQntuples(first);

		if (client->statements > 1 || client->has_parameter[0])
		{
			free(array);
			array = first_column(first);
		}
		for (int statement = 1; rows > 0 && statement < client->statements; statement++)
			PQclear(execute(client, statement, array));
		for (int row = 0; rate > 0 && row < rows; row++)
			printf("%f %s\n", elapsed(), PQgetvalue(first, row, 2));
		PQclear(first);
		if (rows == 0 && rate == 0)
			break;
		if (rows == 0)
			usleep(POLL_MICROSECONDS);
	}
	free(array);
	return NULL;
}

static void *
produce(void *arg)
{
	Client	   *client = arg;

	for (int run = 0; run < seconds * rate && elapsed() < seconds; run++)
	{
		double		due = (run + client->phase) / rate;
		double		wait = due - elapsed();
		char text[	32];

		if (wait > 0)
			usleep((useconds_t) (wait * 1e6));
		snprintf(text, sizeof(text), "%f", due);
		PQclear(execute(client, 0, text));
	}
	return NULL;
}

int
main(int argc, char **argv)
{
	int			count = argc - 4;
	long		received = 0;

	if (count < 1 || count > MAX_CLIENTS)
		die("usage: client CONNINFO SECONDS RATE SCRIPT... (at most 128)");
	seconds = strtod(argv[2], NULL);
	rate = strtod(argv[3], NULL);
	for (int i = 0; i < count; i++)
		prepare(&clients[i], argv[1], argv[4 + i]);

	start = elapsed();
	for (int i = 0; i < count; i++)
	{
		bool		producer = rate > 0 && clients[i].has_parameter[0];

		clients[i].phase = (double) i / count;
		if (pthread_create(&clients[i].thread, NULL, producer ? produce : consume, &clients[i]))
			die("could not create a thread");
	}
	for (int i = 0; i < count; i++)
	{
		pthread_join(clients[i].thread, NULL);
		received += clients[i].received;
	}
	if (received == 0)
		die("no entries were received");
	if (rate == 0)
		printf("%.0f\n", (double) received / elapsed());
	for (int i = 0; i < count; i++)
		PQfinish(clients[i].conn);
	return 0;
}
