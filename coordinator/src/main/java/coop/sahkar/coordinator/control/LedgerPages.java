package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.state.PoolState;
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
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Splits the ledger into messages of bounded size. The ledger knows a guest by account id, as the
 * public record does; a request for one account may use its name, and gets that name back.
 */
public final class LedgerPages {
    private static final int ACCOUNTS_PER_PART = 500;

    private final PoolState state;
    private final Ledger ledger;
    private final LedgerRequest request;

    /** The requested account as the ledger calls it; empty for all. */
    private final String requested;

    public LedgerPages(PoolState state, LedgerRequest request) {
        this.state = state;
        this.ledger = state.ledger();
        this.request = request;
        this.requested =
                state.accounts()
                        .findByName(request.getAccount())
                        .map(Account::recordName)
                        .orElse(request.getAccount());
    }

    /** Passes the messages to a consumer in order. */
    public void forEach(Consumer<LedgerPart> out) {
        LedgerPart.Builder part = LedgerPart.newBuilder().setHead(head());
        SortedMap<String, List<String>> byAccount = workersByAccount();
        for (Map.Entry<String, CreditAccount> entry : ledger.accounts().entrySet()) {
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
                if (requested.isEmpty() || posting.touches(requested)) {
                    out.accept(LedgerPart.newBuilder().addPostings(posting(posting)).build());
                }
            }
        }
    }

    private boolean isRequested(String account) {
        return requested.isEmpty() || requested.equals(account);
    }

    private String displayName(String account) {
        return requested.isEmpty() ? account : request.getAccount();
    }

    private LedgerHead head() {
        LedgerPolicy policy = state.policy().ledger();
        return LedgerHead.newBuilder()
                .setAtMillis(ledger.atMillis())
                .setSumMicros(ledger.sumMicros())
                .setEarnedMicros(
                        ledger.accounts().values().stream()
                                .mapToLong(CreditAccount::earnedMicros)
                                .sum())
                .setAccounts(ledger.accounts().size())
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
                .setWeight(ledger.weight(name, state.policy().ledger()))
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
                    if (isRequested(name)) {
                        message.addSpent(amount(name, micros));
                    }
                });
        posting.earnedMicros()
                .forEach((name, micros) -> {
                    if (isRequested(name)) {
                        message.addEarned(amount(name, micros));
                    }
                });
        return message.build();
    }

    private LedgerAmount amount(String account, long micros) {
        return LedgerAmount.newBuilder().setAccount(displayName(account)).setMicros(micros).build();
    }
}
