package coop.sahkar.deploy.cli.support;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CountDownLatch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Owns the resources that a command has started, and closes them once, in reverse order, when the
 * command finishes or the JVM shuts down on Ctrl-C or a termination signal.
 */
public final class ResourceScope implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ResourceScope.class);

    private static volatile boolean jvmShuttingDown;

    private final Deque<AutoCloseable> resources = new ArrayDeque<>();
    private final CountDownLatch stopped = new CountDownLatch(1);
    private boolean closing;

    public ResourceScope() {
        Runtime.getRuntime().addShutdownHook(new Thread(this::onJvmShutdown, "sahkar-shutdown"));
    }

    private void onJvmShutdown() {
        jvmShuttingDown = true;
        close();
    }

    /**
     * True if a signal is shutting down the JVM. Resources are then closed while the command still
     * uses them, so later failures are expected and not reported.
     */
    public static boolean isJvmShuttingDown() {
        return jvmShuttingDown;
    }

    /** Takes ownership of a resource; closes it immediately if closing has already begun. */
    public <T extends AutoCloseable> T add(T resource) {
        synchronized (this) {
            if (!closing) {
                resources.push(resource);
                return resource;
            }
        }
        end(resource);
        return resource;
    }

    /** Blocks until the process is asked to stop. */
    public void await() throws InterruptedException {
        stopped.await();
    }

    /** Releases {@link #await}; the waiting thread is responsible for closing. */
    public void end() {
        stopped.countDown();
    }

    @Override
    public void close() {
        synchronized (this) {
            if (closing) {
                return;
            }
            closing = true;
        }
        while (!resources.isEmpty()) {
            end(resources.pop());
        }
        stopped.countDown();
    }

    private static void end(AutoCloseable resource) {
        try {
            resource.close();
        } catch (Exception e) {
            LOG.debug("failed to close {}", resource, e);
        }
    }
}
