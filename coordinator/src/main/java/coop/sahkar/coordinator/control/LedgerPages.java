package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.accounts.Viewer;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ledger.CreditAccount;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.ledger.Posting;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerAmount;
import coop.sahkar.proto.v1.LedgerHead;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerPosting;
import coop.sahkar.proto.v1.LedgerRequest;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Splits the ledger into messages of bounded size. The ledger knows a guest by account id, as the
 * public record does; a request for one account may use its name, and gets that name back.
 *
 * <p>A {@link Viewer} gets other accounts as of the record's last posting, without weights or
 * postings. Polling those would show when each account is used.
 */
public final class LedgerPages {
    private static final int ACCOUNTS_PER_PART = 500;

    /**
     * The counterpart of the viewer's own credits since the last posting, with which the balances
     * still sum to zero. No real account can have this name.
     */
    public static final String CLEARING_ACCOUNT = "others/today";

    private final PoolState state;
    private final Ledger ledger;
    private final LedgerRequest request;
    private final Viewer viewer;
    private final long nowMillis;

    /** The requested account as the ledger calls it; empty for all. */
    private final String requested;

    public LedgerPages(PoolState state, LedgerRequest request, Viewer viewer, long nowMillis) {
        this.viewer = viewer;
        this.nowMillis = nowMillis;
        this.state = state;
        this.ledger = state.ledger();
        this.request = request;
        this.requested = recordName(state, request.getAccount());
    }

    /** Returns what the ledger calls the account with this name. */
    public static String recordName(PoolState state, String name) {
        return state.accounts().findByName(name).map(Account::recordName).orElse(name);
    }

    /** Passes the messages to a consumer in order. */
    public void forEach(Consumer<LedgerPart> out) {
        SortedMap<String, CreditAccount> accounts = visibleAccounts();
        LedgerPart.Builder part = LedgerPart.newBuilder().setHead(head(accounts.values()));
        SortedMap<String, List<String>> byAccount = workersByAccount();
        for (Map.Entry<String, CreditAccount> entry : accounts.entrySet()) {
            String name = entry.getKey();
            if (isRequested(name)) {
                List<String> workers = byAccount.getOrDefault(name, List.of());
                part.addAccounts(account(name, entry.getValue(), workers));
            }
            if (part.getAccountsCount() >= ACCOUNTS_PER_PART) {
                out.accept(part.build());
                part = LedgerPart.newBuilder();
            }
        }
        out.accept(part.build());
        if (request.getPostings()) {
            for (Posting posting : ledger.journal()) {
                LedgerPosting message = posting(posting);
                if (message.getSpentCount() + message.getEarnedCount() > 0
                        || (viewer.seesAll() && requested.isEmpty())) {
                    out.accept(LedgerPart.newBuilder().addPostings(message).build());
                }
            }
        }
    }

    private SortedMap<String, CreditAccount> visibleAccounts() {
        if (viewer.seesAll()) {
            return ledger.accounts();
        }
        SortedMap<String, CreditAccount> visible = new TreeMap<>();
        ledger.accounts()
                .forEach((name, live) -> {
                    CreditAccount posted = posted(name);
                    if (viewer.seesCreditsOf(name)) {
                        visible.put(name, live);
                        CreditAccount clearing =
                                totals(
                                        live.spentMicros() - posted.spentMicros(),
                                        live.earnedMicros() - posted.earnedMicros());
                        if (!clearing.equals(CreditAccount.NEW)) {
                            visible.put(CLEARING_ACCOUNT, clearing);
                        }
                    } else if (live.earnedMicros() > 0 || posted.spentMicros() > 0) {
                        // Donors are listed from their first credit, and other users from their
                        // first posting.
                        visible.put(name, posted);
                    }
                });
        return visible;
    }

    private CreditAccount posted(String name) {
        Posting posted = state.governance().posted();
        return totals(
                posted.earnedMicros().getOrDefault(name, 0L),
                posted.spentMicros().getOrDefault(name, 0L));
    }

    private static CreditAccount totals(long earnedMicros, long spentMicros) {
        return new CreditAccount(earnedMicros, spentMicros, 0, 0, 0);
    }

    /** The time up to which the totals of other accounts are complete. */
    private long atMillis() {
        if (viewer.seesAll()) {
            return ledger.atMillis();
        }
        return RecordRules.postsDaily(state)
                ? Instant.ofEpochMilli(nowMillis).truncatedTo(ChronoUnit.DAYS).toEpochMilli()
                : state.governance().posted().atMillis();
    }

    private boolean isRequested(String account) {
        return requested.isEmpty() || requested.equals(account);
    }

    private String displayName(String account) {
        return requested.isEmpty() ? account : request.getAccount();
    }

    private LedgerHead head(Collection<CreditAccount> accounts) {
        LedgerPolicy policy = state.policy().ledger();
        return LedgerHead.newBuilder()
                .setAtMillis(atMillis())
                .setSumMicros(ledger.sumMicros())
                .setEarnedMicros(accounts.stream().mapToLong(CreditAccount::earnedMicros).sum())
                .setAccounts(accounts.size())
                .setPromptPriceMicros(policy.promptPriceMicros())
                .setCachedDiscountPercent(100 - policy.cachedPromptPercent())
                .setAnswerPriceMicros(policy.completionPriceMicros())
                .setUsageIntervalMillis(policy.usageIntervalMillis())
                .build();
    }

    private SortedMap<String, List<String>> workersByAccount() {
        SortedMap<String, List<String>> byAccount = new TreeMap<>();
        for (String worker : state.workers().keySet()) {
            byAccount.computeIfAbsent(state.accountOf(worker), _ -> new ArrayList<>()).add(worker);
        }
        return byAccount;
    }

    private LedgerAccount account(String name, CreditAccount account, List<String> workers) {
        return LedgerAccount.newBuilder()
                .setName(displayName(name))
                .setBalanceMicros(account.balanceMicros())
                .setEarnedMicros(account.earnedMicros())
                .setSpentMicros(account.spentMicros())
                .setWeight(
                        viewer.seesCreditsOf(name)
                                ? ledger.weight(name, state.policy().ledger())
                                : 0)
                .addAllWorkers(workers)
                .build();
    }

    private LedgerPosting posting(Posting posting) {
        LedgerPosting.Builder message =
                LedgerPosting.newBuilder()
                        .setCoordinator(posting.coordinator())
                        .setClaim(posting.isClaim())
                        .setSequence(posting.sequence())
                        .setAtMillis(posting.atMillis());
        posting.spentMicros()
                .forEach((name, micros) -> {
                    if (isRequested(name) && viewer.seesCreditsOf(name)) {
                        message.addSpent(amount(name, micros));
                    }
                });
        posting.earnedMicros()
                .forEach((name, micros) -> {
                    if (isRequested(name) && viewer.seesCreditsOf(name)) {
                        message.addEarned(amount(name, micros));
                    }
                });
        return message.build();
    }

    private LedgerAmount amount(String account, long micros) {
        return LedgerAmount.newBuilder().setAccount(displayName(account)).setMicros(micros).build();
    }
}
