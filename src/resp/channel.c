/*
 * channel.c
 *	  A backend's end of its turn socket.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/latch.h"
#include "utils/memutils.h"
#include "utils/wait_event.h"

#include "compat.h"
#include "resp/channel.h"

static pgsocket channel = PGINVALID_SOCKET;
static pgsocket received_socket = PGINVALID_SOCKET;
static WaitEventSet *events;	/* the channel comes first */

bool
channel_open(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = TURN_SOCKET_PATH};
	pgsocket	sock;

	if (channel != PGINVALID_SOCKET)
		return true;
	sock = socket(AF_UNIX, SOCK_STREAM, 0);
	if (sock == PGINVALID_SOCKET)
		return false;
	if (connect(sock, (struct sockaddr *) &address, sizeof(address)) != 0 ||
		!pg_set_noblock(sock) || fcntl(sock, F_SETFD, FD_CLOEXEC) != 0)
	{
		close(sock);
		return false;
	}
	ReserveExternalFD();
	ReserveExternalFD();		/* for the client's socket */
	events = CreateUnownedWaitEventSet(3);
	AddWaitEventToSet(events, WL_SOCKET_READABLE, sock, NULL, NULL);
	AddWaitEventToSet(events, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(events, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
	channel = sock;
	return true;
}

pgsocket
channel_socket(void)
{
	return channel;
}

/* As in an idle session, there is no command to cancel. */
static void
check_interrupts(void)
{
	QueryCancelPending = false;
	CHECK_FOR_INTERRUPTS();
}

/* After a failed send or receive: wait and return true if it is worth repeating. */
static bool
await(int event)
{
	WaitEvent	occurred;

	if (errno != EAGAIN && errno != EINTR)
		return false;

	/* A commit that waited for a standby may have reset the latch. */
	check_interrupts();
	ModifyWaitEvent(events, 0, event, NULL);
	(void) WaitEventSetWait(events, -1, &occurred, 1, PG_WAIT_EXTENSION);
	ResetLatch(MyLatch);
	check_interrupts();
	return true;
}

bool
channel_write(const void *data, size_t length)
{
	for (size_t done = 0; done < length;)
	{
		ssize_t		n = send(channel, (const char *) data + done, length - done, 0);

		if (n >= 0)
			done += n;
		else if (!await(WL_SOCKET_WRITEABLE))
			return false;
	}
	return true;
}

bool
channel_send(TurnMessage type, size_t length)
{
	TurnHeader	header = {type, (uint32) length};

	return channel_write(&header, sizeof(header));
}

bool
channel_readable(void)
{
	char		byte;

	return recv(channel, &byte, 1, MSG_PEEK) >= 0 || (errno != EAGAIN && errno != EINTR);
}

/* Like recv, but keeps a socket that arrives with the bytes. */
static ssize_t
receive(void *data, size_t length)
{
	union
	{
		struct cmsghdr header;
		char		space[CMSG_SPACE(sizeof(int))];
	}			control;
	struct iovec vector = {data, length};
	struct msghdr message = {
		.msg_iov = &vector, .msg_iovlen = 1,
		.msg_control = &control, .msg_controllen = sizeof(control)
	};
	ssize_t		n = recvmsg(channel, &message, 0);
	struct cmsghdr *header = n > 0 ? CMSG_FIRSTHDR(&message) : NULL;

	if (header != NULL && header->cmsg_level == SOL_SOCKET && header->cmsg_type == SCM_RIGHTS &&
		header->cmsg_len == CMSG_LEN(sizeof(int)))
		memcpy(&received_socket, CMSG_DATA(header), sizeof(int));
	return n;
}

bool
channel_read(void *data, size_t length)
{
	for (size_t done = 0; done < length;)
	{
		ssize_t		n = receive((char *) data + done, length - done);

		if (n > 0)
			done += n;
		else if (n == 0 || !await(WL_SOCKET_READABLE))
			return false;
	}
	return true;
}

pgsocket
channel_take_socket(void)
{
	pgsocket	sock = received_socket;

	received_socket = PGINVALID_SOCKET;
	return sock;
}
