package coop.sahkar.worker.stage;

/** The inbound side of a stage. Thread-safe and non-blocking. */
public interface StageInbox {
    /**
     * Adds a message to the stage's mailbox.
     *
     * @return false if the mailbox is full; the caller then stops reading from the peer and retries
     *     later
     */
    boolean offer(StageMessage message);

    /**
     * Reports a lost link to or from a worker. Sessions in which it is adjacent to this stage fail.
     */
    void onPeerLost(String workerId, String reason);
}
