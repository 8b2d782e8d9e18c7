package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.coordinator.accounts.Caller;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Divides a capacity, such as slots or bytes, so that no account can exhaust it. Thread-safe.
 *
 * <p>An account gets more only while its other requests hold less than is still free, so one alone
 * gets half, and each further account finds room. Guests and visitors together count as one such
 * account too, so more accounts gain nothing against members. An account's only request may take
 * whatever is free.
 */
public final class Shares {

    private final long capacity;
    private final Map<String, Long> heldByAccount = new HashMap<>();
    private long held;
    private long heldByGuests;

    public Shares(long capacity) {
        this.capacity = capacity;
    }

    /** Opens an empty lease for one request. */
    public Lease open(Caller caller) {
        return open(caller.account(), caller.isVouched() || caller.local());
    }

    /**
     * The same for a request that may have no caller.
     *
     * @param vouched false for guests and visitors
     */
    public Lease open(String account, boolean vouched) {
        return new Lease(account, vouched);
    }

    /** Takes one unit of the capacity; empty if the caller has no share left. */
    public Optional<Lease> tryAcquire(Caller caller) {
        Lease lease = open(caller);
        return lease.tryAdd(1) ? Optional.of(lease) : Optional.empty();
    }

    /** What one request holds. */
    public final class Lease implements AutoCloseable {
        private final String account;
        private final boolean vouched;
        private long amount;

        private Lease(String account, boolean vouched) {
            this.account = account;
            this.vouched = vouched;
        }

        /** Takes more; false if there is no room, and nothing was taken. */
        public boolean tryAdd(long more) {
            synchronized (Shares.this) {
                long freeBefore = capacity - (held - amount);
                long room = vouched ? freeBefore : freeBefore - (heldByGuests - amount);
                boolean fits =
                        held + more <= capacity
                                && heldByAccount.getOrDefault(account, 0L) - amount < room;
                if (fits) {
                    change(more);
                }
                return fits;
            }
        }

        /** Frees everything. A second call does nothing. */
        @Override
        public void close() {
            synchronized (Shares.this) {
                change(-amount);
            }
        }

        private void change(long difference) {
            amount += difference;
            held += difference;
            heldByGuests += vouched ? 0 : difference;
            if (heldByAccount.merge(account, difference, Long::sum) == 0) {
                heldByAccount.remove(account);
            }
        }
    }
}
