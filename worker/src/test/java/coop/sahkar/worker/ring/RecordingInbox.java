package coop.sahkar.worker.ring;

import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** An inbox that records its messages, up to a capacity that the test can raise. */
final class RecordingInbox implements StageInbox {
    final List<StageMessage> messages = new CopyOnWriteArrayList<>();
    final List<String> lost = new CopyOnWriteArrayList<>();
    volatile int capacity = Integer.MAX_VALUE;

    @Override
    public synchronized boolean offer(StageMessage message) {
        if (messages.size() >= capacity) {
            return false;
        }
        return messages.add(message);
    }

    @Override
    public void onPeerLost(String workerId, String reason) {
        lost.add(workerId + ": " + reason);
    }

    <T extends StageMessage> List<T> of(Class<T> kind) {
        return messages.stream().filter(kind::isInstance).map(kind::cast).toList();
    }
}
