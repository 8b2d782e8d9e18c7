package coop.sahkar.worker.ring;

import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;

/** A validated message and the inbox of its target stage. */
public record Delivery(StageInbox inbox, StageMessage message) {
    /** Returns false if the stage's mailbox is full. */
    public boolean offer() {
        return inbox.offer(message);
    }
}
