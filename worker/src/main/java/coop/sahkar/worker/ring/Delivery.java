package coop.sahkar.worker.ring;

import coop.sahkar.worker.engine.StageInbox;
import coop.sahkar.worker.engine.StageMessage;

/** A validated message and the inbox of its target stage. */
record Delivery(StageInbox inbox, StageMessage message) {
    /** Returns false if the stage's mailbox is full. */
    boolean offer() {
        return inbox.offer(message);
    }
}
