package coop.sahkar.governance.ledger;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.UnaryOperator;

/**
 * The co-operative's double-entry ledger. Immutable; {@link #post} returns the next state. All
 * balances always sum to zero: credits arise only when one account works for another, which then
 * owes them. They cannot be bought or transferred. A worker's recent earnings are withheld if its
 * work proves wrong.
 *
 * @param atMillis the ledger time, taken from the batches. It never goes back, and advances by at
 *     most one half-life per batch, so that one wrong clock cannot decay everything
 * @param accounts by name; at most {@link #MAX_ACCOUNTS}
 * @param lastBatches the last posted batch of each coordinator
 * @param journal the most recent postings, oldest first
 * @param earnings recent earnings by worker id; at most {@link #MAX_ACCOUNTS}
 */
public record Ledger(
        long atMillis,
        SortedMap<String, CreditAccount> accounts,
        SortedMap<String, BatchId> lastBatches,
        List<Posting> journal,
        SortedMap<String, Earnings> earnings) {
    public static final Ledger EMPTY =
            new Ledger(0, new TreeMap<>(), new TreeMap<>(), List.of(), new TreeMap<>());

    /** Beyond this many accounts, the commons account stands in for new ones. */
    public static final int MAX_ACCOUNTS = 16_384;

    /** The limit on coordinators that have ever posted a batch. */
    public static final int MAX_COORDINATORS = 64;

    public static final int MAX_JOURNAL_POSTINGS = 512;

    /** The limit on the entries of all postings in the journal. */
    public static final int MAX_JOURNAL_ENTRIES = 16_384;

    private static final int MAX_NAME_CHARS = 64;
    private static final long MAX_MILLIS = 1L << 50;

    /**
     * Identifies one of a coordinator's batches.
     *
     * @param run identifies the coordinator process that created it
     * @param sequence the batch's sequence number
     */
    public record BatchId(long run, long sequence) {}

    /** The outcome of posting a batch. */
    public sealed interface Result {
        /** The batch was posted. */
        record Posted(Ledger next) implements Result {}

        /** The batch was already posted; nothing changes. */
        record Duplicate() implements Result {}

        /** Another batch has used this sequence number; retry with a higher one. */
        record StaleSequence(long lastSequence) implements Result {}

        /** The batch is inconsistent or exceeds a limit. */
        record Invalid(String reason) implements Result {}
    }

    public Ledger {
        accounts = Collections.unmodifiableSortedMap(new TreeMap<>(accounts));
        lastBatches = Collections.unmodifiableSortedMap(new TreeMap<>(lastBatches));
        journal = List.copyOf(journal);
        earnings = Collections.unmodifiableSortedMap(new TreeMap<>(earnings));
    }

    /** The sequence number of a coordinator's last posted batch; 0 if there is none. */
    public long lastSequence(String coordinator) {
        BatchId last = lastBatches.get(coordinator);
        return last == null ? 0 : last.sequence();
    }

    /** The account with this name, or an empty account if there is none. */
    public CreditAccount account(String name) {
        return accounts.getOrDefault(name, CreditAccount.NEW);
    }

    /** The sum of all balances. */
    public long sumMicros() {
        return accounts.values().stream().mapToLong(CreditAccount::balanceMicros).sum();
    }

    /** An account's fair queueing weight. Callers that the commons pays for get the minimum. */
    public int weight(String account, LedgerPolicy policy) {
        return account.equals(AccountName.COMMONS)
                ? policy.minWeight()
                : account(account).weight(atMillis, policy);
    }

    /**
     * Posts a batch.
     *
     * @param accountOf maps a worker id to the account that receives its credits
     */
    public Result post(UsageBatch batch, UnaryOperator<String> accountOf, LedgerPolicy policy) {
        BatchId last = lastBatches.get(batch.coordinator());
        if (last != null && batch.sequence() <= last.sequence()) {
            return last.equals(new BatchId(batch.run(), batch.sequence()))
                    ? new Result.Duplicate()
                    : new Result.StaleSequence(last.sequence());
        }
        try {
            String error = validate(batch);
            return error.isEmpty()
                    ? new Result.Posted(
                            batch.hasOnlyActivity()
                                    ? acknowledge(batch)
                                    : apply(batch, accountOf, policy))
                    : new Result.Invalid(error);
        } catch (ArithmeticException | IllegalArgumentException e) {
            return new Result.Invalid("a sum of the ledger would leave its range");
        }
    }

    /** Records a batch's id for deduplication, and adds no posting. */
    private Ledger acknowledge(UsageBatch batch) {
        SortedMap<String, BatchId> batches = new TreeMap<>(lastBatches);
        batches.put(batch.coordinator(), new BatchId(batch.run(), batch.sequence()));
        return new Ledger(atMillis, accounts, batches, journal, earnings);
    }

    /** Moves a worker's recent earnings to the commons, until {@link #refund} returns them. */
    public Ledger withhold(String workerId, LedgerPolicy policy) {
        Earnings entry = earnings.get(workerId);
        if (entry == null) {
            return this;
        }
        long micros =
                capTransfer(entry.recent(atMillis, policy), entry.account(), AccountName.COMMONS);
        Earnings after =
                new Earnings(
                        entry.account(),
                        0,
                        atMillis,
                        Math.addExact(entry.withheldMicros(), micros));
        return transfer(workerId, after, micros, entry.account(), AccountName.COMMONS, policy);
    }

    /** Returns the credits that were withheld for a worker to its account. */
    public Ledger refund(String workerId, LedgerPolicy policy) {
        Earnings entry = earnings.get(workerId);
        if (entry == null) {
            return this;
        }
        long micros = capTransfer(entry.withheldMicros(), AccountName.COMMONS, entry.account());
        Earnings after =
                new Earnings(entry.account(), 0, atMillis, 0)
                        .plus(entry.account(), micros, atMillis, policy);
        return transfer(workerId, after, micros, AccountName.COMMONS, entry.account(), policy);
    }

    /** What has been earned under a worker's id without an owner, including withheld credits. */
    public long ownerlessMicros(String workerId) {
        String name = AccountName.ofWorker(workerId, "");
        Earnings entry = earnings.get(workerId);
        return account(name).balanceMicros()
                + (entry != null && entry.account().equals(name) ? entry.withheldMicros() : 0);
    }

    /**
     * Moves credits from a worker's own account to its owner. Old credits do not count as recent
     * again, and recent ones can still be withheld.
     */
    public Ledger claim(String workerId, String owner, long claimedMicros, LedgerPolicy policy) {
        SortedMap<String, CreditAccount> next = new TreeMap<>(accounts);
        String from = AccountName.ofWorker(workerId, "");
        String to = openAccount(next, owner);
        long micros = capTransfer(claimedMicros, from, to);
        long recent =
                Math.min(
                        micros,
                        account(from).withActivity(0, 0, atMillis, policy).contributedMicros());
        next.put(from, account(from).withClawback(micros, atMillis, policy));
        next.put(
                to,
                account(to)
                        .withActivity(recent, 0, atMillis, policy)
                        .withOldEarnings(micros - recent));
        SortedMap<String, Earnings> nextEarnings = new TreeMap<>(earnings);
        trackEarnings(nextEarnings, workerId, to, recent, atMillis, policy);
        return new Ledger(
                atMillis,
                next,
                lastBatches,
                appendToJournal(Posting.ofTransfer(workerId, atMillis, micros, from, to)),
                nextEarnings);
    }

    /**
     * Closes accounts, and adds their totals to others.
     *
     * @param successors by the name of each account to close, the one that takes it over
     */
    public Ledger merge(SortedMap<String, String> successors, LedgerPolicy policy) {
        SortedMap<String, CreditAccount> next = new TreeMap<>(accounts);
        successors.forEach((from, to) -> {
            CreditAccount closed = next.remove(from);
            if (closed != null) {
                next.merge(to, closed, (one, other) -> one.plus(other, atMillis, policy));
            }
        });
        SortedMap<String, Earnings> nextEarnings = new TreeMap<>(earnings);
        nextEarnings.replaceAll((_, entry) ->
                entry.withAccount(successors.getOrDefault(entry.account(), entry.account())));
        nextEarnings.values().removeIf(entry -> entry.account().equals(AccountName.COMMONS));
        return new Ledger(atMillis, next, lastBatches, journal, nextEarnings);
    }

    /** Limits a transfer so that no total overflows. */
    private long capTransfer(long micros, String from, String to) {
        long largestTotal = Math.max(account(from).spentMicros(), account(to).earnedMicros());
        return Math.min(micros, Long.MAX_VALUE - largestTotal);
    }

    private Ledger transfer(
            String workerId,
            Earnings after,
            long micros,
            String from,
            String to,
            LedgerPolicy policy) {
        if (micros == 0) {
            return this;
        }
        SortedMap<String, CreditAccount> next = new TreeMap<>(accounts);
        next.put(from, account(from).withClawback(micros, atMillis, policy));
        next.put(to, account(to).withActivity(micros, 0, atMillis, policy));
        SortedMap<String, Earnings> nextEarnings = new TreeMap<>(earnings);
        nextEarnings.put(workerId, after);
        Posting posting = Posting.ofTransfer(workerId, atMillis, micros, from, to);
        return new Ledger(atMillis, next, lastBatches, appendToJournal(posting), nextEarnings);
    }

    /** Returns a copy without the per-worker earnings. */
    public Ledger withoutEarnings() {
        return new Ledger(atMillis, accounts, lastBatches, journal, new TreeMap<>());
    }

    private String validate(UsageBatch batch) {
        if (!batch.coordinator().matches("[A-Za-z0-9._-]{1," + MAX_NAME_CHARS + "}")) {
            return "a usage batch needs the name of a coordinator";
        }
        if (batch.sequence() < 1 || batch.atMillis() < 0 || batch.atMillis() > MAX_MILLIS) {
            return "a usage batch needs a number and a time";
        }
        if (batch.payers().size() + batch.workers().size() > UsageBatch.MAX_ENTRIES) {
            return "a usage batch holds at most %s entries".formatted(UsageBatch.MAX_ENTRIES);
        }
        if (!batch.payers().keySet().stream().allMatch(AccountName::isValid)
                || !batch.workers().keySet().stream().allMatch(AccountName::isValidWorkerId)) {
            return "a usage batch names an account that cannot be";
        }
        if (!batch.isBalanced()) {
            return "a usage batch does not balance";
        }
        return lastBatches.containsKey(batch.coordinator()) || lastBatches.size() < MAX_COORDINATORS
                ? ""
                : "%s coordinators have counted, and no more may".formatted(MAX_COORDINATORS);
    }

    private Ledger apply(UsageBatch batch, UnaryOperator<String> accountOf, LedgerPolicy policy) {
        SortedMap<String, Long> spent = new TreeMap<>();
        SortedMap<String, Long> earned = new TreeMap<>();
        SortedMap<String, CreditAccount> next = new TreeMap<>(accounts);
        next.putIfAbsent(AccountName.COMMONS, CreditAccount.NEW);
        batch.payers()
                .forEach((name, work) -> add(spent, openAccount(next, name), work.micros(policy)));
        long now = advanceTime(batch.atMillis(), policy);
        SortedMap<String, Earnings> recentEarnings = new TreeMap<>(earnings);
        if (recentEarnings.size() + batch.workers().size() > MAX_ACCOUNTS) {
            recentEarnings.values().removeIf(entry -> entry.isExpired(now, policy));
        }
        batch.workers()
                .forEach((worker, work) -> {
                    String account = openAccount(next, accountOf.apply(worker));
                    add(earned, account, work.micros(policy));
                    trackEarnings(
                            recentEarnings, worker, account, work.micros(policy), now, policy);
                });
        add(earned, AccountName.COMMONS, batch.unproven().micros(policy));
        next.replaceAll((name, account) -> {
            long plus = earned.getOrDefault(name, 0L);
            long minus = spent.getOrDefault(name, 0L);
            return plus == 0 && minus == 0
                    ? account
                    : account.withActivity(plus, minus, now, policy);
        });
        SortedMap<String, BatchId> last = new TreeMap<>(lastBatches);
        last.put(batch.coordinator(), new BatchId(batch.run(), batch.sequence()));
        Posting posting = new Posting(batch.coordinator(), batch.sequence(), now, spent, earned);
        return new Ledger(now, next, last, appendToJournal(posting), recentEarnings);
    }

    /**
     * Skips the commons, whose earnings are never withheld. If the table is full, the earnings are
     * not tracked and cannot be withheld.
     */
    private static void trackEarnings(
            SortedMap<String, Earnings> recentEarnings,
            String worker,
            String account,
            long micros,
            long now,
            LedgerPolicy policy) {
        if (micros > 0
                && !account.equals(AccountName.COMMONS)
                && (recentEarnings.containsKey(worker) || recentEarnings.size() < MAX_ACCOUNTS)) {
            Earnings before = recentEarnings.getOrDefault(worker, new Earnings(account, 0, now, 0));
            recentEarnings.put(worker, before.plus(account, micros, now, policy));
        }
    }

    /**
     * Creates the account if needed and returns its name, or that of the commons if the ledger is
     * full.
     */
    private static String openAccount(SortedMap<String, CreditAccount> accounts, String name) {
        if (!accounts.containsKey(name) && accounts.size() >= MAX_ACCOUNTS) {
            return AccountName.COMMONS;
        }
        accounts.putIfAbsent(name, CreditAccount.NEW);
        return name;
    }

    private static void add(SortedMap<String, Long> sums, String account, long micros) {
        if (micros > 0) {
            sums.merge(account, micros, Math::addExact);
        }
    }

    private long advanceTime(long batchMillis, LedgerPolicy policy) {
        return atMillis == 0
                ? batchMillis
                : Math.clamp(batchMillis, atMillis, atMillis + policy.halfLifeMillis());
    }

    private List<Posting> appendToJournal(Posting newest) {
        List<Posting> all = new ArrayList<>(journal);
        all.add(newest);
        int entries = all.stream().mapToInt(Posting::entryCount).sum();
        int from = 0;
        while (all.size() - from > 1
                && (all.size() - from > MAX_JOURNAL_POSTINGS || entries > MAX_JOURNAL_ENTRIES)) {
            entries -= all.get(from).entryCount();
            from++;
        }
        return all.subList(from, all.size());
    }
}
