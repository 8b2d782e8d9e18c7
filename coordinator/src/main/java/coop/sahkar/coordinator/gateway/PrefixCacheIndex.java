package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.nio.ByteBuffer;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Where the chats rest whose last answer is complete: so that the next turn of one can go on in its
 * session, and others of its account begin with what it began with. Soft state, lost with the
 * process; losing it costs computing a chat's beginning again.
 *
 * <p>Nothing readable is kept, only keyed hashes (see {@link PrefixHasher}). A chat is taken out
 * when its next turn begins, so that no two requests run in one session. A hash that fits does not
 * have to be right: the head compares tokens, and what differs is computed anew. Thread-safe.
 */
final class PrefixCacheIndex {
    private final int most;
    private final Map<ByteBuffer, Entry> entries = new LinkedHashMap<>();
    private final Map<ByteBuffer, Entry> openings = new LinkedHashMap<>();

    /**
     * A session that rests.
     *
     * @param epoch number of its last route
     * @param holders the stages of that route
     * @param mark what its ticket says of whom it is for
     */
    record CachedSession(SessionId session, int epoch, List<PreferredStage> holders, String mark) {}

    private record Entry(CachedSession rested, long untilMillis) {
        boolean rests(long nowMillis) {
            return nowMillis - untilMillis < 0;
        }
    }

    /**
     * @param most chats that are remembered; those that ended longest ago are forgotten first
     */
    PrefixCacheIndex(int most) {
        this.most = most;
    }

    /** Takes out the chat that shares most of its messages with the beginning of this one. */
    synchronized @Nullable CachedSession take(PrefixHasher trail, long nowMillis) {
        forgetOld(nowMillis);
        for (ByteBuffer hash : trail.beginnings()) {
            Entry entry = entries.remove(hash);
            if (entry != null && entry.rests(nowMillis)) {
                return entry.rested();
            }
        }
        return null;
    }

    /** A chat's answer is complete: its session rests along {@code route} for so long. */
    synchronized void put(PrefixHasher trail, Ticket route, long nowMillis, int restMillis) {
        forgetOld(nowMillis);
        ByteBuffer hash = trail.answered();
        if (hash != null) {
            put(entries, hash, new Entry(rested(route), nowMillis + restMillis));
        }
    }

    /** A session that begins so has a route, and may rest there for so long. */
    synchronized void begun(SharedPrefix opening, Ticket route, long nowMillis, int restMillis) {
        forgetOld(nowMillis);
        for (ByteBuffer hash : opening.hashes()) {
            put(openings, hash, new Entry(rested(route), nowMillis + restMillis));
        }
    }

    /**
     * Workers that hold what the account's other sessions began with, if that is long enough to
     * prefer them.
     *
     * @return null if nothing is known to begin so
     */
    synchronized @Nullable List<PreferredStage> holders(SharedPrefix opening, long nowMillis) {
        forgetOld(nowMillis);
        for (ByteBuffer hash : opening.hashes()) {
            Entry entry = openings.get(hash);
            if (entry != null && entry.rests(nowMillis)) {
                boolean isShort = hash.equals(opening.hashes().getLast());
                return isShort ? List.of() : entry.rested().holders();
            }
        }
        return null;
    }

    private static CachedSession rested(Ticket route) {
        return new CachedSession(
                route.session(), route.epoch(), PreferredStage.along(route), route.account());
    }

    private void put(Map<ByteBuffer, Entry> where, ByteBuffer hash, Entry entry) {
        where.remove(hash);
        where.put(hash, entry);
        if (where.size() > most) {
            where.remove(where.keySet().iterator().next());
        }
    }

    /** Chats remembered. */
    synchronized int size() {
        return entries.size();
    }

    private void forgetOld(long nowMillis) {
        forgetOld(entries.values().iterator(), nowMillis);
        forgetOld(openings.values().iterator(), nowMillis);
    }

    /**
     * The longest remembered come first, so that only those are looked at that go, and one more.
     */
    private static void forgetOld(Iterator<Entry> oldestFirst, long nowMillis) {
        while (oldestFirst.hasNext() && !oldestFirst.next().rests(nowMillis)) {
            oldestFirst.remove();
        }
    }
}
