/*
 * round.c
 *	  A turn in which the commands of several clients share a transaction.
 *
 * The clients have the same role and login, which the turn has just checked.  The backend gets no
 * socket: the listener sends their input and hands out the replies (listener/rounds.c).
 */
#include "postgres.h"

#include "access/xlog.h"
#include "tcop/tcopprot.h"
#include "utils/backend_status.h"
#include "utils/guc.h"

#include "resp/batch.h"
#include "resp/channel.h"
#include "resp/round.h"

static BatchClient *
read_clients(const char *inputs, int count)
{
	BatchClient *clients = palloc(count * sizeof(BatchClient));

	for (int i = 0; i < count; i++)
	{
		RoundInput	input;

		memcpy(&input, inputs, sizeof(input));
		inputs += sizeof(input);
		clients[i] = (BatchClient) {
			inputs, (int) input.length, input.protocol, input.watch_refused
		};
		inputs += input.length;
	}
	return clients;
}

static void
send_answers(TurnEnd *end, const BatchClient *clients, int count, const StringInfoData *replies)
{
	TurnHeader	header = {TURN_END, sizeof(TurnEnd) + count * sizeof(RoundAnswer) + replies->len};
	StringInfoData message;

	end->outcome = TURN_ANSWERED;
	end->round_answers = count;
	initStringInfo(&message);
	appendBinaryStringInfo(&message, (const char *) &header, sizeof(header));
	appendBinaryStringInfo(&message, (const char *) end, sizeof(TurnEnd));
	for (int i = 0; i < count; i++)
	{
		int			start = i > 0 ? clients[i - 1].output_end : 0;
		RoundAnswer answer = {clients[i].answered, clients[i].output_end - start};

		appendBinaryStringInfo(&message, (const char *) &answer, sizeof(answer));
	}
	appendBinaryStringInfo(&message, replies->data, replies->len);
	(void) channel_write(message.data, message.len);
}

/* Like a command, this ends outside a transaction. */
void
round_serve(const TurnStart *start, const char *inputs, TurnEnd *end)
{
	int			count = (int) start->round_clients;
	BatchClient *clients = read_clients(inputs, count);
	BatchKind	kind = start->round_writes ? BATCH_WRITES : BATCH_READS;
	RespSession *session = resp_session_begin();

	SetConfigOption("application_name", "redis shared", PGC_USERSET, PGC_S_SESSION);

	/* On a standby, which has no batches, each client is sent to a turn of its own. */
	if (channel_send(TURN_STARTED, 0) && !RecoveryInProgress())
		count = batch_run(session, kind, clients, count).clients;

	/* See write_output in turn.c. */
	if (whereToSendOutput == DestRemote)
		send_answers(end, clients, count, &session->output);
	SetConfigOption("application_name", "redis", PGC_USERSET, PGC_S_SESSION);
	pgstat_report_activity(STATE_IDLE, NULL);
}
