package coop.sahkar.worker.ring;

import coop.sahkar.worker.stage.StageInbox;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * The links that an engine thread polls directly, instead of the event loop. There are few, because
 * each serves an engine's only session.
 */
final class PolledLinks {
    private final CopyOnWriteArrayList<SocketLink> links = new CopyOnWriteArrayList<>();

    void add(SocketLink link) {
        links.addIfAbsent(link);
    }

    void remove(SocketLink link) {
        links.remove(link);
    }

    /** Reads pending data on an engine's links; true if there was any. */
    boolean poll(StageInbox engine) {
        boolean received = false;
        for (SocketLink link : links) {
            if (link.isPolledBy(engine)) {
                received |= link.poll();
            }
        }
        return received;
    }

    /** Returns an engine's links to the event loop when it stops polling. */
    void release(StageInbox engine) {
        for (SocketLink link : links) {
            if (link.isPolledBy(engine)) {
                link.stopPolling();
            }
        }
    }
}
