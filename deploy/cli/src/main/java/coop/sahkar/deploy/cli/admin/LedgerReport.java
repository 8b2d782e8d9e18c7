package coop.sahkar.deploy.cli.admin;

import coop.sahkar.deploy.cli.admin.LedgerClient.LedgerSnapshot;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerAmount;
import coop.sahkar.proto.v1.LedgerHead;
import coop.sahkar.proto.v1.LedgerPosting;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;

/**
 * Formats the ledger as tables, CSV and JSON. Amounts are whole micro-credits; tables show credits.
 */
final class LedgerReport {
    private static final long MICROS_PER_CREDIT = 1_000_000;

    private LedgerReport() {}

    /** Formats micro-credits as credits, for example {@code -0.000123}. */
    static String credits(long micros) {
        long whole = Math.abs(micros / MICROS_PER_CREDIT);
        long fraction = Math.abs(micros % MICROS_PER_CREDIT);
        String digits = Long.toString(MICROS_PER_CREDIT + fraction).substring(1);
        return (micros < 0 ? "-" : "") + whole + "." + digits;
    }

    static String balances(LedgerSnapshot ledger, UnaryOperator<String> names) {
        LedgerHead head = ledger.head();
        if (ledger.accounts().isEmpty()) {
            return "Nothing has been earned or spent yet. New usage is posted within %d s.\n"
                    .formatted(postingIntervalSeconds(head));
        }
        Table table = new Table("ACCOUNT", "BALANCE", "EARNED", "SPENT", "WEIGHT", "WORKERS");
        for (LedgerAccount account : ledger.accounts()) {
            table.row(
                    account.getName(),
                    credits(account.getBalanceMicros()),
                    credits(account.getEarnedMicros()),
                    credits(account.getSpentMicros()),
                    isLive(account) ? account.getWeight() : "-",
                    account.getWorkersCount() == 0
                            ? "-"
                            : String.join(
                                    " ", account.getWorkersList().stream().map(names).toList()));
        }
        return table
                + "\n%d accounts, %s credits earned and as many spent; all balances together %s.\n"
                        .formatted(
                                head.getAccounts(),
                                credits(head.getEarnedMicros()),
                                head.getSumMicros() == 0
                                        ? "are zero"
                                        : "are " + credits(head.getSumMicros()))
                + "Price per token and layer: %d micro-credits for completions, %d for prompts (%d %% of that if cached).\n"
                        .formatted(
                                head.getAnswerPriceMicros(),
                                head.getPromptPriceMicros(),
                                100 - head.getCachedDiscountPercent())
                + (ledger.accounts().stream().allMatch(LedgerReport::isLive)
                                ? "As of %s.\n"
                                : "Others' accounts are as of %s; only their owners and operators see later credits.\n")
                        .formatted(formatTime(head.getAtMillis()));
    }

    /** A coordinator sends no weight with an account that is as of the record's last posting. */
    private static boolean isLive(LedgerAccount account) {
        return account.getWeight() > 0;
    }

    private static int postingIntervalSeconds(LedgerHead head) {
        return Math.max(1, Math.ceilDiv(head.getUsageIntervalMillis(), 1000));
    }

    static String statement(LedgerSnapshot ledger) {
        LedgerAccount account = ledger.accounts().getFirst();
        StringBuilder text = new StringBuilder();
        text.append("Account %s\n".formatted(account.getName()));
        text.append("  balance  %s credits\n".formatted(credits(account.getBalanceMicros())));
        text.append("  earned   %s\n".formatted(credits(account.getEarnedMicros())));
        text.append("  spent    %s\n".formatted(credits(account.getSpentMicros())));
        if (isLive(account)) {
            text.append("  weight   %d\n".formatted(account.getWeight()));
        }
        if (account.getWorkersCount() > 0) {
            text.append("  workers  %s\n".formatted(String.join(" ", account.getWorkersList())));
        }
        if (!isLive(account)) {
            return text
                    + "\nAs of %s; only its owner and operators see later credits and postings.\n"
                            .formatted(formatTime(ledger.head().getAtMillis()));
        }
        if (ledger.postings().isEmpty()) {
            return text.append("\nNo postings of this account are retained.\n").toString();
        }
        Table table = new Table("TIME (UTC)", "BY", "BATCH", "EARNED", "SPENT");
        for (LedgerPosting posting : ledger.postings()) {
            table.row(
                    formatTime(posting.getAtMillis()),
                    posting.getCoordinator(),
                    posting.getClaim()
                            ? "claim"
                            : posting.getSequence() == 0 ? "exclusion" : posting.getSequence(),
                    credits(sum(posting.getEarnedList())),
                    credits(sum(posting.getSpentList())));
        }
        return text.append("\nRecent postings:\n").append(table).toString();
    }

    private static long sum(List<LedgerAmount> amounts) {
        return amounts.stream().mapToLong(LedgerAmount::getMicros).sum();
    }

    private static String formatTime(long millis) {
        return Instant.ofEpochMilli(millis).truncatedTo(ChronoUnit.SECONDS).toString();
    }

    /** Needs no escaping, because names contain neither commas nor quotes. */
    static String csv(LedgerSnapshot ledger) {
        StringBuilder csv =
                new StringBuilder(
                        "kind,account,time,coordinator,batch,earned_micros,spent_micros,balance_micros\n");
        for (LedgerAccount account : ledger.accounts()) {
            csv.append(
                    "account,%s,%s,,,%d,%d,%d\n"
                            .formatted(
                                    account.getName(),
                                    formatTime(ledger.head().getAtMillis()),
                                    account.getEarnedMicros(),
                                    account.getSpentMicros(),
                                    account.getBalanceMicros()));
        }
        for (LedgerPosting posting : ledger.postings()) {
            posting.getSpentList().forEach(a -> csv.append(csvLine(posting, a, 0, a.getMicros())));
            posting.getEarnedList().forEach(a -> csv.append(csvLine(posting, a, a.getMicros(), 0)));
        }
        return csv.toString();
    }

    private static String csvLine(
            LedgerPosting posting, LedgerAmount amount, long earned, long spent) {
        return "posting,%s,%s,%s,%d,%d,%d,\n"
                .formatted(
                        amount.getAccount(),
                        formatTime(posting.getAtMillis()),
                        posting.getCoordinator(),
                        posting.getSequence(),
                        earned,
                        spent);
    }

    static Map<String, Object> fields(LedgerSnapshot ledger) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("at", formatTime(ledger.head().getAtMillis()));
        fields.put("sum_micros", ledger.head().getSumMicros());
        fields.put("earned_micros", ledger.head().getEarnedMicros());
        fields.put("prompt_price_micros", ledger.head().getPromptPriceMicros());
        fields.put("cached_prompt_percent", 100 - ledger.head().getCachedDiscountPercent());
        fields.put("answer_price_micros", ledger.head().getAnswerPriceMicros());
        fields.put("accounts", ledger.accounts().stream().map(LedgerReport::fields).toList());
        fields.put("postings", ledger.postings().stream().map(LedgerReport::fields).toList());
        return fields;
    }

    private static Map<String, Object> fields(LedgerAccount account) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("account", account.getName());
        fields.put("balance_micros", account.getBalanceMicros());
        fields.put("earned_micros", account.getEarnedMicros());
        fields.put("spent_micros", account.getSpentMicros());
        fields.put("turns", isLive(account) ? account.getWeight() : null);
        fields.put("workers", account.getWorkersList());
        return fields;
    }

    private static Map<String, Object> fields(LedgerPosting posting) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("at", formatTime(posting.getAtMillis()));
        fields.put("coordinator", posting.getCoordinator());
        fields.put("batch", posting.getSequence());
        fields.put("spent_micros", amounts(posting.getSpentList()));
        fields.put("earned_micros", amounts(posting.getEarnedList()));
        return fields;
    }

    private static Map<String, Object> amounts(List<LedgerAmount> amounts) {
        Map<String, Object> fields = new LinkedHashMap<>();
        amounts.forEach(amount -> fields.put(amount.getAccount(), amount.getMicros()));
        return fields;
    }
}
