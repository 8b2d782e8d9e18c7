package coop.sahkar.deploy.cli.admin;

import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerRequest;
import coop.sahkar.verifier.Findings;
import coop.sahkar.verifier.Findings.Count;
import coop.sahkar.verifier.IncrementalVerifier;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;

/**
 * One run of {@code sahkar record verify}, and its report.
 *
 * @param resumedSize the number of entries that earlier runs had replayed
 * @param previousSize the number of entries at the last run; 0 if this is the first
 * @param consistent whether those entries are unchanged
 */
record RecordVerification(
        Checkpoint checkpoint,
        Findings findings,
        int resumedSize,
        int previousSize,
        boolean consistent,
        long postedMicros,
        long unpostedMicros) {
    /**
     * Verifies the record. If a coordinator fails, the next one continues from the saved state.
     *
     * @param folder holds the saved state and the baselines
     * @param full whether to replay the entries of earlier runs too
     */
    static RecordVerification run(MemberAccess access, Path folder, boolean full)
            throws IOException {
        try {
            return RecordDownloader.call(
                    access,
                    source -> {
                        try {
                            return run(access, source, folder, full);
                        } catch (IOException e) {
                            throw new UncheckedIOException(e);
                        }
                    });
        } catch (UncheckedIOException e) {
            throw e.getCause();
        } catch (IncrementalVerifier.ChangedEntryException e) {
            throw RecordDownloader.invalid(String.valueOf(e.getMessage()));
        }
    }

    private static RecordVerification run(
            MemberAccess access, RecordDownloader source, Path folder, boolean full)
            throws IOException {
        // The pool keeps changing, so the order of these reads is what makes them comparable.
        int sizeBefore = source.checkpoint(true).size();
        Map<String, String> policy = source.policy();
        Checkpoint checkpoint = source.checkpoint(true);
        PoolOptions pool = access.pool();
        List<LedgerAccount> live =
                LedgerClient.read(
                                pool.addresses(),
                                access.transport(),
                                access.key(),
                                LedgerRequest.newBuilder().setLatest(true).build())
                        .accounts();

        List<String> origins =
                pool.caPin().isEmpty()
                        ? pool.addresses().stream().map(Object::toString).toList()
                        : List.of(pool.caPin());
        try (IncrementalVerifier verifier =
                        new IncrementalVerifier(folder, checkpoint, source::entries);
                ResourceScope onSignal = new ResourceScope();
                Progress progress = Progress.of("Verifying the record", checkpoint.size())) {
            IncrementalVerifier.Result result =
                    onSignal.add(verifier).verify(origins, full, progress::update);
            Findings findings = result.findings();
            result.verifier().comparePolicy(policy, sizeBefore, findings);
            return new RecordVerification(
                    checkpoint,
                    findings,
                    result.resumedSize(),
                    result.previousSize(),
                    result.consistent(),
                    result.verifier().ledger().postedMicros(),
                    result.verifier().ledger().compare(live, findings));
        }
    }

    boolean passed() {
        return findings.problemCount() == 0;
    }

    String text() {
        List<String> lines = new ArrayList<>();
        if (passed()) {
            lines.add("The record is valid.\n\nChecked:");
            lines.add(row(checkpoint.size(), "entries under a signed checkpoint"));
            lines.add(
                    row(
                            previousSize,
                            previousSize == 0
                                    ? "entries compared with an earlier run: this is the first"
                                    : "entries unchanged since the last run"));
            if (resumedSize > 0) {
                lines.add(
                        row(
                                checkpoint.size() - resumedSize,
                                "entries downloaded in this run; --full starts over"));
            }
            counts(true).forEach(count -> lines.add(row(findings.count(count), count.label())));
            lines.add(
                    row(
                            LedgerReport.credits(postedMicros),
                            "credits posted, consistent with the live ledger"));
        } else {
            lines.add("The record is NOT valid:");
            findings.problems().forEach(problem -> lines.add("  " + problem));
            int omitted = findings.problemCount() - findings.problems().size();
            if (omitted > 0) {
                lines.add("  and %s more".formatted(omitted));
            }
            lines.add(
                    consistent
                            ? "Show this output to the other members."
                            : "Ask the operators why. If the change is legitimate, such as a restored backup, run 'sahkar record accept'.");
        }
        if (!findings.pending().isEmpty()) {
            lines.add("\nAdopted, and still pending:");
            findings.pending()
                    .forEach(
                            one -> lines.add("  proposal " + one.proposal() + ": " + one.reason()));
        }
        lines.addAll(unchecked());
        lines.add(
                "\nCompare this checkpoint with other members; the same size must have the same root:");
        lines.add("  pool  " + checkpoint.poolId());
        lines.add("  size  " + checkpoint.size());
        lines.add("  root  " + checkpoint.rootHash());
        return String.join("\n", lines);
    }

    private List<String> unchecked() {
        List<String> unchecked = new ArrayList<>();
        counts(false)
                .filter(count -> findings.count(count) > 0)
                .forEach(count -> unchecked.add(row(findings.count(count), count.label())));
        if (unpostedMicros > 0) {
            unchecked.add(
                    row(
                            LedgerReport.credits(unpostedMicros),
                            "credits in the live ledger that are not posted yet"));
        }
        if (!unchecked.isEmpty()) {
            unchecked.addFirst("\nNot checked:");
        }
        return unchecked;
    }

    Map<String, Object> fields() {
        return Json.object(
                "valid",
                passed(),
                "problems",
                findings.problems(),
                "problem_count",
                findings.problemCount(),
                "checkpoint",
                Json.object(
                        "pool_id",
                        checkpoint.poolId(),
                        "size",
                        checkpoint.size(),
                        "root_hash",
                        checkpoint.rootHash(),
                        "key_id",
                        checkpoint.keyId(),
                        "signature",
                        checkpoint.signature()),
                "previous_size",
                previousSize,
                "resumed_size",
                resumedSize,
                "pending",
                findings.pending(),
                "checked",
                countFields(true),
                "not_checked",
                countFields(false),
                "posted_micros",
                postedMicros,
                "unposted_micros",
                unpostedMicros);
    }

    private Map<String, Integer> countFields(boolean checked) {
        Map<String, Integer> fields = new LinkedHashMap<>();
        counts(checked)
                .forEach(count ->
                        fields.put(count.name().toLowerCase(Locale.ROOT), findings.count(count)));
        return fields;
    }

    private static Stream<Count> counts(boolean checked) {
        return Stream.of(Count.values()).filter(count -> count.isChecked() == checked);
    }

    private static String row(Object amount, String label) {
        return "%14s  %s".formatted(amount, label);
    }
}
