package coop.sahkar.model.store.publish;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.proto.v1.AnnounceReply;
import coop.sahkar.proto.v1.PublishRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * Announces a model to the coordinators while it is scanned, so that workers download it meanwhile.
 * A failure only means that they start later.
 */
final class Announcer implements AutoCloseable {
    /** A shorter scan is not announced. */
    private static final long FIRST_DELAY_SECONDS = 5;

    /** Several renewals may fail before a coordinator forgets the model. */
    private static final long INTERVAL_SECONDS = 20;

    private static final int MAX_COORDINATORS = 16;

    private final PublishRequest request;
    private final ModelsClient client;
    private final Consumer<String> onNotice;
    private final PeriodicTask task;
    private final List<String> coordinators;
    private boolean noticeGiven;

    /** Starts announcing a publication whose manifest has no checksums. */
    Announcer(PublishRequest request, PublishOptions options, Consumer<String> onNotice) {
        this.request = request;
        this.onNotice = onNotice;
        this.coordinators = new ArrayList<>(options.coordinators());
        this.client = new ModelsClient(options.coordinators(), options.transport(), options.time());
        this.task = new PeriodicTask("sahkar-announce", options.time());
        task.start(this::announce, FIRST_DELAY_SECONDS, INTERVAL_SECONDS, TimeUnit.SECONDS);
    }

    private void announce() {
        for (int i = 0; i < coordinators.size() && !task.isClosed(); i++) {
            client.announce(coordinators.get(i), request).ifPresent(this::onReply);
        }
    }

    private void onReply(AnnounceReply reply) {
        for (String coordinator : reply.getCoordinatorsList()) {
            if (coordinators.size() < MAX_COORDINATORS && !coordinators.contains(coordinator)) {
                coordinators.add(coordinator);
            }
        }
        if (reply.getWorkers() > 0 && !noticeGiven) {
            noticeGiven = true;
            onNotice.accept(
                    reply.getWorkers() == 1
                            ? "1 worker downloads its layers while the model is read."
                            : "%d workers download their layers while the model is read."
                                    .formatted(reply.getWorkers()));
        }
    }

    @Override
    public void close() {
        task.close();
    }
}
