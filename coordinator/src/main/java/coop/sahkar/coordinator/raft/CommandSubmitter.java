package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.log.CommandCodec;
import coop.sahkar.coordinator.state.command.LogBrokenException;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.exceptions.LeaderSteppingDownException;

/**
 * Sends commands to the Raft leader, and resends them after a leader change, until there is a
 * reply.
 */
final class CommandSubmitter {
    /** The total time allowed for a command; it is not resent after that. */
    static final int TIMEOUT_MILLIS = 8_000;

    /**
     * A client that fails this soon after a send was closed concurrently, as in a membership
     * change. The command is then resent through its replacement.
     */
    private static final int CLOSED_CLIENT_WINDOW_MILLIS = 1_000;

    private static final int RETRY_DELAY_MILLIS = 50;

    /**
     * How long a command may be resent to a new leader under the same id. The state remembers more
     * command ids than can be applied in this time, part of which the election used. That history
     * does not grow with the timeout factor, so this window is not scaled.
     */
    private static final int REDIRECT_WINDOW_MILLIS = 3_000;

    /** How often a pending command checks for a leader change. */
    private static final int LEADER_POLL_MILLIS = 50;

    private final RaftClients clients;
    private final PoolStateMachine machine;
    private final CompletableFuture<LogBrokenException> failure;
    private final Supplier<String> leaderId;
    private final Time realTime;

    /**
     * Creates a submitter.
     *
     * @param failure completes when the local log has failed permanently
     * @param leaderId the leader as known locally; empty if there is none
     * @param realTime the clock that Ratis runs on
     */
    CommandSubmitter(
            RaftClients clients,
            PoolStateMachine machine,
            CompletableFuture<LogBrokenException> failure,
            Supplier<String> leaderId,
            Time realTime) {
        this.clients = clients;
        this.machine = machine;
        this.failure = failure;
        this.leaderId = leaderId;
        this.realTime = realTime;
    }

    /**
     * Submits a command and waits for it.
     *
     * @return the reply, once the command is applied locally
     * @throws LogUnavailableException if the command was not committed or its outcome is unknown
     */
    RaftClientReply send(LoggedCommand command) {
        Message message = PoolStateMachine.message(CommandCodec.write(command));
        long startNanos = realTime.nanoTime();
        long timeoutMillis = realTime.stretch(TIMEOUT_MILLIS);
        long deadline = startNanos + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
        long redirectDeadline = startNanos + TimeUnit.MILLISECONDS.toNanos(REDIRECT_WINDOW_MILLIS);
        while (true) {
            String leader = leaderId.get();
            RaftClient client = clients.forLeader(leader);
            long closedWindowEnd =
                    realTime.nanoTime()
                            + TimeUnit.MILLISECONDS.toNanos(CLOSED_CLIENT_WINDOW_MILLIS);
            try {
                CompletableFuture<RaftClientReply> sent = client.async().send(message);
                if (leaderChangedBeforeReply(sent, leader, redirectDeadline)) {
                    continue; // Resend under the same id, so that it is applied only once.
                }
                RaftClientReply reply =
                        await(sent, failure, Math.max(1, millisUntil(deadline)), timeoutMillis);
                machine.awaitApplied(reply.getLogIndex(), deadline, realTime);
                return reply;
            } catch (LogUnavailableException e) {
                boolean closed =
                        clients.replaceIfDead(client, e)
                                && realTime.nanoTime() - closedWindowEnd < 0;
                boolean steppingDown = e.getCause() instanceof LeaderSteppingDownException;
                if (millisUntil(deadline) <= 0 || (!closed && !steppingDown)) {
                    throw e;
                }
                // The leader or the client rejected it unprocessed; resend under the same id.
                realTime.park(RETRY_DELAY_MILLIS, TimeUnit.MILLISECONDS);
            }
        }
    }

    private long millisUntil(long nanos) {
        return TimeUnit.NANOSECONDS.toMillis(nanos - realTime.nanoTime());
    }

    /**
     * True if a new leader becomes known before the reply arrives. The old one may be silently
     * partitioned, and Ratis' client would wait seconds for it before trying others.
     */
    private boolean leaderChangedBeforeReply(
            CompletableFuture<RaftClientReply> sent, String leader, long untilNanos) {
        while (realTime.nanoTime() - untilNanos < 0) {
            try {
                var _ =
                        CompletableFuture.anyOf(sent, failure)
                                .get(LEADER_POLL_MILLIS, TimeUnit.MILLISECONDS);
                return false;
            } catch (TimeoutException e) {
                String currentLeader = leaderId.get();
                if (!currentLeader.isEmpty() && !currentLeader.equals(leader)) {
                    return true;
                }
            } catch (ExecutionException e) {
                return false; // The caller sees the failure when it awaits the reply.
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return false;
            }
        }
        return false;
    }

    /** Waits for a reply, or for the local log to fail, after which none will come. */
    RaftClientReply await(CompletableFuture<RaftClientReply> future, long timeoutMillis) {
        return await(future, failure, timeoutMillis, timeoutMillis);
    }

    /**
     * Waits for a successful reply.
     *
     * @param failure completes when the log has failed permanently
     * @param totalMillis the overall timeout, for the error message
     */
    static RaftClientReply await(
            CompletableFuture<RaftClientReply> future,
            CompletableFuture<LogBrokenException> failure,
            long timeoutMillis,
            long totalMillis) {
        try {
            var _ =
                    CompletableFuture.anyOf(future, failure)
                            .get(timeoutMillis, TimeUnit.MILLISECONDS);
            if (!future.isDone()) {
                future.cancel(true);
                throw failure.join();
            }
            RaftClientReply reply = future.join();
            if (!reply.isSuccess()) {
                throw new LogUnavailableException(
                        "the replicated log rejected a command: "
                                + reply.getException().getMessage(),
                        reply.getException());
            }
            return reply;
        } catch (TimeoutException e) {
            future.cancel(true);
            throw new LogUnavailableException(
                    "no majority of the coordinators could be reached in %.0f s; %s"
                            .formatted(totalMillis / 1e3, LogUnavailableException.QUORUM_ADVICE),
                    e);
        } catch (ExecutionException e) {
            throw new LogUnavailableException(
                    "the coordinators have no quorum; " + LogUnavailableException.QUORUM_ADVICE, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new LogUnavailableException("interrupted while writing to the replicated log", e);
        }
    }
}
