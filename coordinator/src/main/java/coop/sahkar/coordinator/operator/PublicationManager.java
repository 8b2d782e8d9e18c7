package coop.sahkar.coordinator.operator;

import coop.sahkar.coordinator.operator.OperatorTools.ProgressListener;
import coop.sahkar.coordinator.operator.OperatorTools.PublishedModel;
import coop.sahkar.coordinator.operator.Publication.Step;
import coop.sahkar.model.capacity.LoadTestMessages;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the model publications that operators start on this coordinator. Soft state: publications in
 * progress end with the coordinator and must be started again. Thread-safe.
 */
public final class PublicationManager implements AutoCloseable {
    static final int MAX_ACTIVE = 8;

    static final int MAX_HISTORY = 20;

    private static final int POLL_INTERVAL_MILLIS = 500;
    private static final Logger LOG = LoggerFactory.getLogger(PublicationManager.class);

    private final OperatorTools tools;
    private final Function<String, Optional<Boolean>> readiness;
    private final LoadTestMessages loadTests;
    private final Time time;

    /** Models are read one at a time, because a vocabulary takes much of a coordinator's memory. */
    private final Semaphore readPermit = new Semaphore(1, true);

    /** Newest first. */
    private final Deque<Job> jobs = new ArrayDeque<>();

    private int lastId;

    /**
     * Creates a manager with no publications.
     *
     * @param readiness tells whether all layers of a model id are served; empty for an unknown
     *     model
     */
    public PublicationManager(
            OperatorTools tools,
            Function<String, Optional<Boolean>> readiness,
            LoadTestMessages loadTests,
            Time time) {
        this.tools = tools;
        this.readiness = readiness;
        this.loadTests = loadTests;
        this.time = time;
    }

    /** Returns the active and recent publications, newest first. */
    public synchronized List<Publication> all() {
        return jobs.stream().map(Job::status).toList();
    }

    /**
     * Starts publishing a model in the background.
     *
     * @throws IllegalArgumentException if too many publications are in progress
     */
    public Publication start(String model) {
        return start(model, OperatorTools.Options.DEFAULT);
    }

    /** Like {@link #start(String)}, with options. */
    public synchronized Publication start(String model, OperatorTools.Options options) {
        if (jobs.stream().filter(job -> !job.status().isFinished()).count() >= MAX_ACTIVE) {
            throw new IllegalArgumentException(
                    "%d models are being published already; wait for one of them."
                            .formatted(MAX_ACTIVE));
        }
        lastId++;
        Job job = new Job(Integer.toString(lastId), model, options);
        jobs.addFirst(job);
        Iterator<Job> oldest = jobs.descendingIterator();
        while (jobs.size() > MAX_HISTORY && oldest.hasNext()) {
            if (oldest.next().status().isFinished()) {
                oldest.remove();
            }
        }
        job.thread.start();
        return job.status();
    }

    /**
     * Cancels a publication whose model is not registered yet.
     *
     * @throws IllegalArgumentException if the id is unknown or the model is already registered
     */
    public Publication stop(String id) {
        return findJob(id).stop();
    }

    private synchronized Job findJob(String id) {
        return jobs.stream()
                .filter(job -> job.status().id().equals(id))
                .findFirst()
                .orElseThrow(() ->
                        new IllegalArgumentException(
                                "This coordinator has no such publication; GET /v1/publications lists them."));
    }

    @Override
    public synchronized void close() {
        jobs.forEach(job -> job.thread.interrupt());
    }

    /** One publication and the thread that runs it. */
    private final class Job implements ProgressListener {
        private final Thread thread;
        private final OperatorTools.Options options;
        private Publication status;

        Job(String id, String model, OperatorTools.Options options) {
            this.options = options;
            status = new Publication(id, model, Step.WAITING, 0, 0, List.of(), "", "");
            thread = Thread.ofVirtual().name("publish-" + id).unstarted(this::publish);
        }

        synchronized Publication status() {
            return status;
        }

        synchronized Publication stop() {
            if (!status.isStoppable()) {
                throw new IllegalArgumentException(
                        "It is too late to stop this publication; withdraw the model instead.");
            }
            status = status.withStep(Step.STOPPED);
            thread.interrupt();
            return status;
        }

        private void publish() {
            try (PublishedModel published = readAndRegister()) {
                onRegistered(published.modelId());
                awaitWorkers(published.modelId());
            } catch (InterruptedException e) {
                fail("The coordinator shut down while publishing.");
            } catch (IOException e) {
                fail(String.valueOf(e.getMessage()));
            } catch (RuntimeException e) {
                LOG.error("a model could not be published", e);
                fail("Internal error; see the coordinator's log.");
            }
        }

        private PublishedModel readAndRegister() throws IOException, InterruptedException {
            readPermit.acquire();
            try {
                advanceTo(Step.READING);
                return tools.publish(status().model(), options, this);
            } finally {
                readPermit.release();
            }
        }

        /**
         * Marks the model as registered. It can no longer be stopped, and a stop that raced with
         * registration is ignored.
         */
        private synchronized void onRegistered(String modelId) {
            if (status.isFinished()) {
                var _ = Thread.interrupted();
            }
            status = status.published(modelId);
        }

        /** Waits until the model is fully served; until then workers download it from this host. */
        private void awaitWorkers(String modelId) throws InterruptedException {
            Optional<Boolean> served = readiness.apply(modelId);
            while (served.isPresent() && !served.get()) {
                Optional<String> failure = loadTests.failure(modelId);
                if (failure.isPresent()) {
                    fail(failure.get());
                    return;
                }
                time.sleep(POLL_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
                served = readiness.apply(modelId);
            }
            if (served.isPresent()) {
                loadTests.memory(modelId).ifPresent(this::onNotice);
                advanceTo(Step.SERVED);
            } else {
                fail("It was withdrawn from the pool.");
            }
        }

        private synchronized void advanceTo(Step next) {
            if (!status.isFinished()) {
                status = status.withStep(next);
            }
        }

        private synchronized void fail(String reason) {
            if (!status.isFinished()) {
                status = status.failed(reason);
            }
        }

        @Override
        public synchronized void onNotice(String message) {
            status = status.withNote(message);
        }

        @Override
        public synchronized void onProgress(long doneBytes, long totalBytes) {
            status = status.withProgress(doneBytes, totalBytes);
        }
    }
}
