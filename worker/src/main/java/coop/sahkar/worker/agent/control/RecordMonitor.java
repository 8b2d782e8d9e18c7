package coop.sahkar.worker.agent.control;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import io.grpc.Channel;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Fetches checkpoints for a {@link RecordWitness}: when the worker attaches, and then hourly. */
public final class RecordMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RecordMonitor.class);
    private static final long INTERVAL_MINUTES = 60;
    private static final long RETRY_SECONDS = 30;
    private static final int ATTEMPTS_AFTER_ATTACHING = 3;
    private static final long TIMEOUT_SECONDS = 15;
    private static final int MAX_RESPONSE_BYTES = 8 * 1024;

    private final RecordWitness witness;
    private final Supplier<Map<String, Channel>> coordinators;
    private final Time time;
    private final ScheduledExecutorService scheduler;

    /** Limits the queue to one check per coordinator. */
    private final Set<String> queued = ConcurrentHashMap.newKeySet();

    /**
     * Starts the monitor.
     *
     * @param data the worker's data directory
     * @param coordinators the channels to all known coordinators, by host:port
     */
    public RecordMonitor(
            Path data,
            Supplier<Map<String, Channel>> coordinators,
            Transport transport,
            Time time) {
        this.witness =
                new RecordWitness(
                        new CheckpointFiles(data),
                        transport
                                .tls()
                                .map(tls -> InvitationLink.pinOf(tls.credentials().authority()))
                                .orElse(""));
        this.coordinators = coordinators;
        this.time = time;
        this.scheduler = time.newScheduler("record");
        var _ =
                scheduler.scheduleWithFixedDelay(
                        () -> coordinators.get().keySet().forEach(this::check),
                        INTERVAL_MINUTES,
                        INTERVAL_MINUTES,
                        TimeUnit.MINUTES);
    }

    /** Checks a coordinator's checkpoint in the background. */
    public void onAttached(String coordinator) {
        enqueue(coordinator, 0, ATTEMPTS_AFTER_ATTACHING);
    }

    private void enqueue(String coordinator, long delaySeconds, int attempts) {
        if (attempts == 0 || !queued.add(coordinator)) {
            return;
        }
        Runnable task =
                () -> {
                    queued.remove(coordinator);
                    if (!check(coordinator)) {
                        enqueue(coordinator, RETRY_SECONDS, attempts - 1);
                    }
                };
        try {
            var _ = scheduler.schedule(task, delaySeconds, TimeUnit.SECONDS);
        } catch (RejectedExecutionException _) {
            LOG.debug("the record monitor is closed");
        }
    }

    /** Returns false if a retry may help: a starting pool has no quorum or no record yet. */
    private boolean check(String coordinator) {
        Channel channel = coordinators.get().get(coordinator);
        if (channel == null) {
            return false;
        }
        try {
            GetCheckpointResponse response = fetch(channel);
            witness.check(response, coordinator + " at " + Instant.ofEpochMilli(time.unixMillis()));
            return response.hasCheckpoint();
        } catch (StatusRuntimeException e) {
            LOG.debug("{} returned no checkpoint: {}", coordinator, e.getStatus().getCode());
            return false;
        } catch (IllegalArgumentException e) {
            LOG.warn(
                    "The public record of {} cannot be checked ({}); run 'sahkar record verify'",
                    coordinator,
                    e.getMessage());
        } catch (IOException e) {
            LOG.info("The record's checkpoint cannot be saved: {}", e.getMessage());
        }
        return true;
    }

    private GetCheckpointResponse fetch(Channel channel) {
        return PublicRecordGrpc.newBlockingStub(channel)
                .withMaxInboundMessageSize(MAX_RESPONSE_BYTES)
                .withDeadlineAfter(time.stretch(TIMEOUT_SECONDS), TimeUnit.SECONDS)
                .getCheckpoint(witness.request());
    }

    /** Interrupts a running check, and waits so that no file is written afterwards. */
    @Override
    public void close() {
        scheduler.shutdownNow();
        try {
            var _ = scheduler.awaitTermination(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }
}
