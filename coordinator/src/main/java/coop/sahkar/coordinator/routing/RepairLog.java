package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SessionId;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Counts the route repairs seen by this coordinator and keeps the most recent ones. Soft state. A
 * repair may be requested from one coordinator and observed to succeed by another. So after {@link
 * #QUIET_MILLIS} without a further request, a repair that got a route counts as finished. One
 * without may still wait for a load, so it is left out until its session ends.
 */
public final class RepairLog implements RepairTracker {
    /** Older repairs are only counted. */
    public static final int MAX_HISTORY = 100;

    /** While a route does not work, heads request a new one well within this time. */
    static final long QUIET_MILLIS = 15_000;

    /** The status of a repair. */
    public enum Status {
        /** The session got a route or is waiting for one. */
        RUNNING,
        /** The session resumed. */
        FINISHED,
        /** The session got no route, or one that did not work. */
        FAILED
    }

    /**
     * One repair.
     *
     * @param agoMillis the time since it began
     * @param modelId {@code name@digest}
     * @param epoch the epoch of the new route
     * @param lost workers presumed lost
     * @param cause what the head observed, or why the repair failed
     */
    public record Entry(
            long agoMillis,
            String modelId,
            int epoch,
            List<String> lost,
            Status status,
            String cause) {
        public Entry {
            lost = List.copyOf(lost);
        }
    }

    /**
     * A snapshot of the log.
     *
     * @param running repairs in progress
     * @param finished successful repairs since startup
     * @param failed failed repairs since startup
     * @param recent the last {@link #MAX_HISTORY} repairs, newest first
     */
    public record View(int running, long finished, long failed, List<Entry> recent) {
        public View {
            recent = List.copyOf(recent);
        }
    }

    private final LongSupplier clockMillis;
    private final Deque<Repair> newestFirst = new ArrayDeque<>();
    private long finished;
    private long failed;

    private static final class Repair {
        final SessionId session;
        final String modelId;
        final int epoch;
        final long startedMillis;
        List<String> lost;
        long lastRequestMillis;
        Status status = Status.RUNNING;
        boolean waitingForRoute;
        String cause;

        Repair(
                SessionId session,
                String modelId,
                int epoch,
                List<String> lost,
                String cause,
                long startedMillis) {
            this.session = session;
            this.modelId = modelId;
            this.epoch = epoch;
            this.lost = List.copyOf(lost);
            this.cause = truncate(cause);
            this.startedMillis = startedMillis;
            this.lastRequestMillis = startedMillis;
        }
    }

    /**
     * Creates an empty log.
     *
     * @param clockMillis a monotonic clock
     */
    public RepairLog(LongSupplier clockMillis) {
        this.clockMillis = clockMillis;
    }

    @Override
    public synchronized void onStarted(
            SessionId session, String modelId, int epoch, List<String> lost, String cause) {
        long now = clockMillis.getAsLong();
        List<String> allLost = lost;
        for (Repair earlier : List.copyOf(newestFirst)) {
            if (!earlier.session.equals(session) || earlier.status != Status.RUNNING) {
                continue;
            }
            if (earlier.epoch == epoch) {
                markRetried(earlier, lost, cause, now);
                return;
            }
            if (earlier.epoch < epoch && isQuiet(earlier, now) && !earlier.waitingForRoute) {
                complete(earlier, Status.FINISHED);
            } else if (earlier.epoch < epoch) {
                // A further attempt: the repair fails only if the session does.
                markRetried(earlier, lost, cause, now);
                allLost = earlier.lost;
                newestFirst.remove(earlier);
            }
        }
        newestFirst.addFirst(new Repair(session, modelId, epoch, allLost, cause, now));
        if (newestFirst.size() > MAX_HISTORY) {
            Repair oldest = newestFirst.removeLast();
            complete(oldest, outcome(oldest));
        }
    }

    /**
     * Records that the same repair was requested again because there was no route. Its lost workers
     * stay listed, although a head soon stops excluding them.
     */
    private static void markRetried(
            Repair repair, List<String> lost, String cause, long nowMillis) {
        repair.lastRequestMillis = nowMillis;
        repair.waitingForRoute = false;
        repair.lost =
                Stream.concat(repair.lost.stream(), lost.stream())
                        .distinct()
                        .limit(Limits.MAX_STAGES)
                        .toList();
        repair.cause = truncate(cause);
    }

    private static Status outcome(Repair repair) {
        return repair.waitingForRoute ? Status.FAILED : Status.FINISHED;
    }

    @Override
    public synchronized void onFinished(SessionId session, int epoch) {
        for (Repair repair : newestFirst) {
            if (repair.session.equals(session) && repair.epoch <= epoch) {
                complete(repair, Status.FINISHED);
            }
        }
    }

    @Override
    public synchronized void onNoRoute(SessionId session, int epoch, String reason) {
        for (Repair repair : newestFirst) {
            boolean running = repair.status == Status.RUNNING && repair.epoch == epoch;
            if (running && repair.session.equals(session)) {
                repair.waitingForRoute = true;
                repair.cause = truncate(reason);
            }
        }
    }

    @Override
    public synchronized String noRouteReason(SessionId session) {
        for (Repair repair : newestFirst) {
            if (repair.session.equals(session)) {
                return repair.status == Status.RUNNING && repair.waitingForRoute
                        ? repair.cause
                        : "";
            }
        }
        return "";
    }

    @Override
    public synchronized void onSessionEnded(SessionId session, boolean succeeded) {
        Predicate<Repair> running =
                repair -> repair.status == Status.RUNNING && repair.session.equals(session);
        if (succeeded) {
            newestFirst.removeIf(running.and(repair -> repair.waitingForRoute));
        }
        newestFirst.stream()
                .filter(running)
                .forEach(repair -> complete(repair, succeeded ? Status.FINISHED : Status.FAILED));
    }

    @Override
    public synchronized boolean isSuperseded(SessionId session, int epoch) {
        return newestFirst.stream()
                .anyMatch(repair -> repair.epoch > epoch && repair.session.equals(session));
    }

    private void complete(Repair repair, Status status) {
        if (repair.status != Status.RUNNING) {
            return;
        }
        repair.status = status;
        if (status == Status.FAILED) {
            failed++;
        } else {
            finished++;
        }
    }

    /** Returns a snapshot, first completing repairs that have gone quiet. */
    public synchronized View view() {
        long now = clockMillis.getAsLong();
        List<Entry> recent = new ArrayList<>(newestFirst.size());
        int running = 0;
        for (Repair repair : newestFirst) {
            if (isQuiet(repair, now) && repair.status == Status.RUNNING) {
                if (repair.waitingForRoute) {
                    continue;
                }
                complete(repair, Status.FINISHED);
            }
            running += repair.status == Status.RUNNING ? 1 : 0;
            recent.add(
                    new Entry(
                            now - repair.startedMillis,
                            repair.modelId,
                            repair.epoch,
                            repair.lost,
                            repair.status,
                            repair.cause));
        }
        return new View(running, finished, failed, recent);
    }

    private static boolean isQuiet(Repair repair, long now) {
        return now - repair.lastRequestMillis >= QUIET_MILLIS;
    }

    private static String truncate(String message) {
        return message.substring(0, Math.min(message.length(), Limits.MAX_ERROR_CHARS));
    }
}
