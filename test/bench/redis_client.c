/*
 * redis_client.c
 *	  A load generator for Redis and the Redis port.  One process serves all connections.
 *
 *	redis_client ADDRESS CLIENTS WARMUP SECONDS repeat JOBS COMMAND...
 *		Each client sends the commands JOBS times in one pipeline, and waits for the replies.
 *		Words are separated by spaces.  The word {} stands for an id that is new in each job, and
 *		{key} for one of 1,000 keys at random.
 *	redis_client ADDRESS CLIENTS WARMUP SECONDS consume COUNT TRIPS
 *		Each client reads COUNT entries of stream q in group g and acknowledges them.  With one
 *		round trip, XACK is pipelined with the next read.  With two, the read waits for its reply.
 *
 * ADDRESS is the path of a Unix socket, or a TCP port of 127.0.0.1.  All clients log in, work for
 * WARMUP seconds, and are then timed for SECONDS.  The jobs or entries per second are printed.  If
 * the stream runs out of entries, the run ends and the rate includes the warm-up.
 *
 * With "-u USER" before ADDRESS, every second client logs in as USER, whose password is the same.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define MAX_CLIENTS 1000
#define KEYS 1000
#define MAX_DEPTH 8
#define ID_DEPTH 4				/* streams, stream, entries, entry */
#define READ_SIZE 65536
#define TIMEOUT_MS 60000

typedef struct Buffer
{
	char	   *data;
	size_t		length;
	size_t		size;
} Buffer;

typedef struct Client
{
	int			socket;
	Buffer		input;
	int			replies;		/* still expected */
	int			depth;			/* of the arrays that are open in the current reply */
	long		elements[MAX_DEPTH];	/* still expected in each of them */
	bool		reading;		/* the last command sent is XREADGROUP */
	Buffer		ids;			/* received and not acknowledged, separated by spaces */
	int			entries;		/* their number */
} Client;

static Client clients[MAX_CLIENTS];
static Buffer request;
static bool consuming;
static int	batch;				/* JOBS or COUNT */
static int	trips;
static char **commands;

[[noreturn]] static void
die(const char *message)
{
	fprintf(stderr, "redis_client: %s\n", message);
	exit(1);
}

static double
now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (double) time.tv_sec + (double) time.tv_nsec / 1e9;
}

/* Leaves room for a terminating zero byte as well. */
static void
reserve(Buffer *buffer, size_t length)
{
	if (buffer->length + length < buffer->size)
		return;
	buffer->size = 2 * (buffer->length + length + 1);
	/* NOLINTNEXTLINE(bugprone-suspicious-realloc-usage): a failure ends the program. */
	buffer->data = realloc(buffer->data, buffer->size);
	if (buffer->data == NULL)
		die("out of memory");
}

static void
append(Buffer *buffer, const char *data, size_t length)
{
	reserve(buffer, length);
	memcpy(buffer->data + buffer->length, data, length);
	buffer->length += length;
	buffer->data[buffer->length] = '\0';
}

static void
put_header(char type, size_t number)
{
	char		header[32];
	int			length = snprintf(header, sizeof(header), "%c%zu\r\n", type, number);

	append(&request, header, length);
}

/* Adds a command to the request, as an array of bulk strings. */
static void
put_command(const char *words, const char *id)
{
	size_t		count = 1;

	for (const char *c = words; *c != '\0'; c++)
		count += *c == ' ';
	put_header('*', count);
	while (count-- > 0)
	{
		size_t		length = strcspn(words, " ");
		const char *value = NULL;
		char		key[32];

		if (length == 2 && strncmp(words, "{}", length) == 0)
			value = id;
		else if (length == 5 && strncmp(words, "{key}", length) == 0)
		{
			snprintf(key, sizeof(key), "key%ld", random() % KEYS);
			value = key;
		}
		put_header('$', value != NULL ? strlen(value) : length);
		append(&request, value != NULL ? value : words, value != NULL ? strlen(value) : length);
		append(&request, "\r\n", 2);
		words += length + 1;
	}
}

static void
send_request(Client *client, int replies)
{
	for (size_t sent = 0; sent < request.length;)
	{
		ssize_t		written = write(client->socket, request.data + sent, request.length - sent);

		if (written < 0)
			die(strerror(errno));
		sent += written;
	}
	client->replies = replies;
}

/* A request without placeholders is encoded only once. */
static void
send_jobs(Client *client)
{
	static long jobs;
	static int	replies;
	static bool varies = true;

	if (varies)
	{
		varies = false;
		request.length = 0;
		replies = 0;
		for (int job = 0; job < batch; job++)
		{
			char		id[32];

			snprintf(id, sizeof(id), "2-%ld", jobs++);
			for (char **command = commands; *command != NULL; command++, replies++)
			{
				put_command(*command, id);
				varies |= strstr(*command, "{}") != NULL || strstr(*command, "{key}") != NULL;
			}
		}
	}
	send_request(client, replies);
}

static void
send_ack_or_read(Client *client)
{
	static const char ack[] = "XACK q g";
	bool		acknowledges = client->entries > 0;
	char		read[100];

	request.length = 0;
	if (acknowledges)
		put_command(client->ids.data, "");
	client->entries = 0;
	client->ids.length = 0;
	append(&client->ids, ack, strlen(ack));
	client->reading = trips == 1 || !acknowledges;
	if (client->reading)
	{
		snprintf(read, sizeof(read), "XREADGROUP GROUP g c%d COUNT %d STREAMS q >",
				 client->socket, batch);
		put_command(read, "");
	}
	send_request(client, acknowledges + client->reading);
}

/* Parses a scalar or an array's header.  Returns its size, or 0 if it is incomplete. */
static size_t
parse_element(Client *client, const char *data, size_t length)
{
	const char *newline = memchr(data, '\n', length);
	size_t		size;
	long		number;

	if (newline == NULL)
		return 0;
	if (data[0] == '-')
		die(data);
	size = newline + 1 - data;
	number = strtol(data + 1, NULL, 10);
	if (data[0] == '*' && number > 0)
	{
		if (client->depth == MAX_DEPTH)
			die("a reply is nested too deeply");
		client->elements[client->depth++] = number;
		return size;
	}
	if (data[0] == '$' && number >= 0)
	{
		size += number + 2;
		if (size > length)
			return 0;
		if (consuming && client->depth == ID_DEPTH)
		{
			append(&client->ids, " ", 1);
			append(&client->ids, newline + 1, number);
			client->entries++;
		}
	}
	while (client->depth > 0 && --client->elements[client->depth - 1] == 0)
		client->depth--;
	if (client->depth == 0)
		client->replies--;
	return size;
}

/* Reads once.  Returns true if all replies have arrived. */
static bool
receive(Client *client)
{
	Buffer	   *input = &client->input;
	size_t		parsed = 0;
	size_t		size;
	ssize_t		received;

	reserve(input, READ_SIZE);
	received = read(client->socket, input->data + input->length, READ_SIZE);
	if (received <= 0)
		die(received == 0 ? "the server closed the connection" : strerror(errno));
	input->length += received;
	input->data[input->length] = '\0';
	while ((size = parse_element(client, input->data + parsed, input->length - parsed)) > 0)
		parsed += size;
	input->length -= parsed;
	memmove(input->data, input->data + parsed, input->length);
	return client->replies == 0;
}

static void
await_replies(Client *client)
{
	while (client->replies > 0)
		receive(client);
}

static int
connect_to(const char *address)
{
	struct sockaddr_un path = {.sun_family = AF_UNIX};
	struct sockaddr_in loopback = {.sin_family = AF_INET};
	bool		is_path = address[0] == '/';
	int			fd = socket(is_path ? AF_UNIX : AF_INET, SOCK_STREAM, 0);
	int			on = 1;

	snprintf(path.sun_path, sizeof(path.sun_path), "%s", address);
	loopback.sin_port = htons(strtol(address, NULL, 10));
	loopback.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (fd < 0 ||
		(is_path && connect(fd, (struct sockaddr *) &path, sizeof(path)) != 0) ||
		(!is_path && (connect(fd, (struct sockaddr *) &loopback, sizeof(loopback)) != 0 ||
					  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0)))
		die(strerror(errno));
	return fd;
}

/* A command on the stream completes the login. */
static void
log_in(Client *client, const char *address, const char *user, int poller)
{
	struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};

	client->socket = connect_to(address);
	request.length = 0;
	if (user != NULL)
		put_command("AUTH {} {}", user);
	put_command("XLEN q", "");
	send_request(client, 1 + (user != NULL));
	await_replies(client);
	if (epoll_ctl(poller, EPOLL_CTL_ADD, client->socket, &event) != 0)
		die(strerror(errno));
}

/* Replies come in bursts, so the timed window begins and ends with the first reply of one. */
static double
measure(int poller, int count, double warmup, double seconds)
{
	static struct epoll_event events[MAX_CLIENTS];
	void		(*send_next) (Client *) = consuming ? send_ack_or_read : send_jobs;
	double		start = now();
	double		opened = -1;
	long		total = 0;
	long		untimed = 0;

	for (int i = 0; i < count; i++)
		send_next(&clients[i]);
	for (;;)
	{
		int			ready = epoll_wait(poller, events, count, TIMEOUT_MS);

		if (ready == 0)
			die("the server does not reply");
		for (int i = 0; i < ready; i++)
		{
			Client	   *client = events[i].data.ptr;
			double		elapsed;
			int			done;

			if (!receive(client))
				continue;
			elapsed = now() - start;
			done = consuming ? client->entries : batch;
			if (client->reading && done == 0)
				return (double) total / elapsed;
			if (done > 0 && opened >= 0 && elapsed >= opened + seconds)
				return (double) (total - untimed) / (elapsed - opened);
			if (done > 0 && opened < 0 && elapsed >= warmup)
			{
				opened = elapsed;
				untimed = total;
			}
			total += done;
			send_next(client);
		}
	}
}

int
main(int argc, char **argv)
{
	int			poller = epoll_create1(0);
	const char *user = NULL;
	int			count;

	if (argc > 2 && strcmp(argv[1], "-u") == 0)
	{
		user = argv[2];
		argc -= 2;
		argv += 2;
	}
	count = argc < 8 ? 0 : (int) strtol(argv[2], NULL, 10);
	if (count < 1 || count > MAX_CLIENTS)
		die("usage: redis_client [-u USER] ADDRESS CLIENTS WARMUP SECONDS repeat|consume ...");
	consuming = strcmp(argv[5], "consume") == 0;
	batch = (int) strtol(argv[6], NULL, 10);
	trips = (int) strtol(argv[7], NULL, 10);
	commands = argv + 7;
	for (int i = 0; i < count; i++)
		log_in(&clients[i], argv[1], i % 2 == 1 ? user : NULL, poller);
	printf("%.0f\n", measure(poller, count, strtod(argv[3], NULL), strtod(argv[4], NULL)));
	for (int i = 0; i < count; i++)
		await_replies(&clients[i]);
	return 0;
}
