package coop.sahkar.coordinator.log;

import coop.sahkar.governance.ledger.CreditAccount;
import coop.sahkar.governance.ledger.Earnings;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.ledger.Posting;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.v1.AmountEntry;
import coop.sahkar.proto.v1.CountedEntry;
import coop.sahkar.proto.v1.EarningsEntry;
import coop.sahkar.proto.v1.LedgerAccountEntry;
import coop.sahkar.proto.v1.LedgerEntry;
import coop.sahkar.proto.v1.LedgerPolicyEntry;
import coop.sahkar.proto.v1.PostingEntry;
import coop.sahkar.proto.v1.UsageEntry;
import coop.sahkar.proto.v1.WorkEntry;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** Converts the ledger's parts of log entries and snapshots to and from protobuf. */
final class LedgerAdapter {
    private LedgerAdapter() {}

    static LedgerPolicyEntry write(LedgerPolicy p) {
        return LedgerPolicyEntry.newBuilder()
                .setPromptPriceMicros(p.promptPriceMicros())
                .setCachedDiscountPercent(100 - p.cachedPromptPercent())
                .setAnswerPriceMicros(p.completionPriceMicros())
                .setUsageIntervalMillis(p.usageIntervalMillis())
                .setHalfLifeMillis(p.halfLifeMillis())
                .setFloorWeight(p.minWeight())
                .setMostWeight(p.maxWeight())
                .setSteadyMicros(p.halfWeightMicros())
                .build();
    }

    static LedgerPolicy read(LedgerPolicyEntry p) {
        return new LedgerPolicy(
                p.getPromptPriceMicros(),
                100 - p.getCachedDiscountPercent(),
                p.getAnswerPriceMicros(),
                p.getUsageIntervalMillis(),
                p.getHalfLifeMillis(),
                p.getFloorWeight(),
                p.getMostWeight(),
                p.getSteadyMicros());
    }

    static UsageEntry write(UsageBatch batch) {
        UsageEntry.Builder entry =
                UsageEntry.newBuilder()
                        .setCoordinator(batch.coordinator())
                        .setRun(batch.run())
                        .setSequence(batch.sequence())
                        .setAtMillis(batch.atMillis())
                        .setUnproven(write("", batch.unproven()))
                        .addAllActivity(DashboardAdapter.write(batch.activity()));
        batch.payers().forEach((name, work) -> entry.addPayers(write(name, work)));
        batch.workers()
                .forEach((name, work) ->
                        entry.addWorkers(
                                write(name, work)
                                        .setCompletionTokens(
                                                batch.completionTokens().getOrDefault(name, 0L))));
        return entry.build();
    }

    private static WorkEntry.Builder write(String name, Work work) {
        return WorkEntry.newBuilder()
                .setName(name)
                .setPromptTokenBlocks(work.promptTokenBlocks())
                .setAnswerTokenBlocks(work.completionTokenBlocks());
    }

    static UsageBatch read(UsageEntry entry) {
        SortedMap<String, Long> tokens = new TreeMap<>();
        entry.getWorkersList().stream()
                .filter(worker -> worker.getCompletionTokens() > 0)
                .forEach(worker -> tokens.put(worker.getName(), worker.getCompletionTokens()));
        return new UsageBatch(
                entry.getCoordinator(),
                entry.getRun(),
                entry.getSequence(),
                entry.getAtMillis(),
                work(entry.getPayersList()),
                work(entry.getWorkersList()),
                work(entry.getUnproven()),
                DashboardAdapter.read(entry.getActivityList()),
                tokens);
    }

    private static SortedMap<String, Work> work(List<WorkEntry> entries) {
        SortedMap<String, Work> work = new TreeMap<>();
        for (WorkEntry entry : entries) {
            if (work.put(entry.getName(), work(entry)) != null) {
                throw new IllegalArgumentException("a usage batch names somebody twice");
            }
        }
        return work;
    }

    private static Work work(WorkEntry entry) {
        return new Work(entry.getPromptTokenBlocks(), entry.getAnswerTokenBlocks());
    }

    static LedgerEntry write(Ledger ledger) {
        LedgerEntry.Builder entry = LedgerEntry.newBuilder().setAtMillis(ledger.atMillis());
        ledger.accounts().forEach((name, account) -> entry.addAccounts(write(name, account)));
        ledger.lastBatches()
                .forEach((id, last) ->
                        entry.addCounted(
                                CountedEntry.newBuilder()
                                        .setCoordinator(id)
                                        .setRun(last.run())
                                        .setSequence(last.sequence())));
        ledger.journal().forEach(posting -> entry.addKept(write(posting)));
        ledger.earnings()
                .forEach((worker, earned) ->
                        entry.addEarnings(
                                EarningsEntry.newBuilder()
                                        .setWorker(worker)
                                        .setAccount(earned.account())
                                        .setRecentMicros(earned.recentMicros())
                                        .setFadedAtMillis(earned.decayedAtMillis())
                                        .setWithheldMicros(earned.withheldMicros())));
        return entry.build();
    }

    private static LedgerAccountEntry write(String name, CreditAccount account) {
        return LedgerAccountEntry.newBuilder()
                .setName(name)
                .setEarnedMicros(account.earnedMicros())
                .setSpentMicros(account.spentMicros())
                .setGivenMicros(account.contributedMicros())
                .setUsedMicros(account.usedMicros())
                .setFadedAtMillis(account.decayedAtMillis())
                .build();
    }

    static PostingEntry write(Posting posting) {
        PostingEntry.Builder entry =
                PostingEntry.newBuilder()
                        .setCoordinator(posting.coordinator())
                        .setSequence(posting.sequence())
                        .setAtMillis(posting.atMillis());
        posting.spentMicros().forEach((name, micros) -> entry.addSpent(amount(name, micros)));
        posting.earnedMicros().forEach((name, micros) -> entry.addEarned(amount(name, micros)));
        return entry.build();
    }

    private static AmountEntry amount(String account, long micros) {
        return AmountEntry.newBuilder().setAccount(account).setMicros(micros).build();
    }

    static Ledger read(LedgerEntry entry) {
        SortedMap<String, CreditAccount> accounts = new TreeMap<>();
        entry.getAccountsList().forEach(a -> accounts.put(a.getName(), read(a)));
        SortedMap<String, Ledger.BatchId> counted = new TreeMap<>();
        for (CountedEntry last : entry.getCountedList()) {
            counted.put(
                    last.getCoordinator(), new Ledger.BatchId(last.getRun(), last.getSequence()));
        }
        List<Posting> kept = entry.getKeptList().stream().map(LedgerAdapter::read).toList();
        SortedMap<String, Earnings> earnings = new TreeMap<>();
        for (EarningsEntry earned : entry.getEarningsList()) {
            earnings.put(
                    earned.getWorker(),
                    new Earnings(
                            earned.getAccount(),
                            earned.getRecentMicros(),
                            earned.getFadedAtMillis(),
                            earned.getWithheldMicros()));
        }
        return new Ledger(entry.getAtMillis(), accounts, counted, kept, earnings);
    }

    private static CreditAccount read(LedgerAccountEntry account) {
        return new CreditAccount(
                account.getEarnedMicros(),
                account.getSpentMicros(),
                account.getGivenMicros(),
                account.getUsedMicros(),
                account.getFadedAtMillis());
    }

    static Posting read(PostingEntry posting) {
        return new Posting(
                posting.getCoordinator(),
                posting.getSequence(),
                posting.getAtMillis(),
                amounts(posting.getSpentList()),
                amounts(posting.getEarnedList()));
    }

    private static SortedMap<String, Long> amounts(List<AmountEntry> entries) {
        SortedMap<String, Long> amounts = new TreeMap<>();
        entries.forEach(amount -> amounts.put(amount.getAccount(), amount.getMicros()));
        return amounts;
    }
}
