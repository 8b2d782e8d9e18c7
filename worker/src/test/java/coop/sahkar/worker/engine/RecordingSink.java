package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Records the events of a generation and checks their order. */
public class RecordingSink implements GenerationSink {
    public final List<Integer> tokens = new ArrayList<>();
    public final List<Ticket> routes = new ArrayList<>();
    public final StringBuilder text = new StringBuilder();
    public final List<Integer> prefilled = new ArrayList<>();

    /** The position of each heartbeat. */
    public final List<Integer> heartbeats = new ArrayList<>();

    public volatile @Nullable GenerationEnd end;
    public volatile @Nullable Problem problem;
    public volatile boolean noSpare;
    public volatile boolean leaving;
    public volatile String culprit = "";
    private int nextPosition = -1;

    @Override
    public void onPrefill(int positions) {
        assertNotEnded();
        prefilled.add(positions);
    }

    @Override
    public void onAlive(int position, int target) {
        assertNotEnded();
        heartbeats.add(position);
    }

    @Override
    public void onDelta(int position, int[] committed, String deltaText) {
        assertNotEnded();
        if (nextPosition >= 0 && position != nextPosition) {
            throw new AssertionError("position " + position + " after " + nextPosition);
        }
        nextPosition = position + committed.length;
        for (int token : committed) {
            tokens.add(token);
        }
        text.append(deltaText);
    }

    @Override
    public void onRerouted(SealedTicket route, long repairMicros) {
        assertNotEnded();
        routes.add(route.ticket());
    }

    @Override
    public void onHeadLeaving() {
        assertNotEnded();
        leaving = true;
    }

    @Override
    public void onFinished(GenerationEnd result) {
        assertNotEnded();
        end = result;
    }

    @Override
    public void onNoSpareRoute(Problem cause, String workerId) {
        noSpare = true;
        onFailed(cause, workerId);
    }

    @Override
    public void onFailed(Problem cause, String workerId) {
        assertNotEnded();
        culprit = workerId;
        problem = cause;
    }

    public boolean hasEnded() {
        return end != null || problem != null;
    }

    private void assertNotEnded() {
        if (hasEnded()) {
            throw new AssertionError("received an event after the generation ended");
        }
    }
}
