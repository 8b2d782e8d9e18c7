package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Keeps what a generation reports and checks that it comes in order. */
public class RecordingSink implements GenerationSink {
    public final List<Integer> tokens = new ArrayList<>();
    public final List<Ticket> routes = new ArrayList<>();
    public final StringBuilder text = new StringBuilder();
    public final List<Integer> prefilled = new ArrayList<>();
    public volatile @Nullable GenerationEnd end;
    public volatile @Nullable Problem problem;
    public volatile boolean noSpare;
    public volatile boolean leaving;
    public volatile String culprit = "";
    private int nextPosition = -1;

    @Override
    public void onPrefill(int positions) {
        stillRuns();
        prefilled.add(positions);
    }

    @Override
    public void onDelta(int position, int[] committed, String shown) {
        stillRuns();
        if (nextPosition >= 0 && position != nextPosition) {
            throw new AssertionError("position " + position + " after " + nextPosition);
        }
        nextPosition = position + committed.length;
        for (int token : committed) {
            tokens.add(token);
        }
        text.append(shown);
    }

    @Override
    public void onRerouted(SealedTicket route, long repairMicros) {
        stillRuns();
        routes.add(route.ticket());
    }

    @Override
    public void onHeadLeaving() {
        stillRuns();
        leaving = true;
    }

    @Override
    public void onFinished(GenerationEnd how) {
        stillRuns();
        end = how;
    }

    @Override
    public void onNoSpareRoute(Problem why, String workerId) {
        noSpare = true;
        onFailed(why, workerId);
    }

    @Override
    public void onFailed(Problem why, String workerId) {
        stillRuns();
        culprit = workerId;
        problem = why;
    }

    public boolean over() {
        return end != null || problem != null;
    }

    private void stillRuns() {
        if (over()) {
            throw new AssertionError("received an event after the generation ended");
        }
    }
}
