package coop.sahkar.deploy.cli.admin;

import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.record.Baselines;
import coop.sahkar.deploy.record.Baselines.Baseline;
import coop.sahkar.deploy.record.Findings;
import coop.sahkar.deploy.record.Findings.Count;
import coop.sahkar.deploy.record.RecordVerifier;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerRequest;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * One run of {@code sahkar record verify}, and its report.
 *
 * @param previousSize the number of entries at the last run; 0 if this is the first
 * @param consistent whether those entries are unchanged
 */
record RecordVerification(
        Checkpoint checkpoint,
        Findings findings,
        int previousSize,
        boolean consistent,
        long postedMicros,
        long unpostedMicros) {
    private record Download(Checkpoint checkpoint, MerkleLog record) {}

    static RecordVerification run(MemberAccess access, Baselines baselines) throws IOException {
        Download download =
                RecordDownloader.call(
                        access,
                        source -> {
                            Checkpoint latest = source.checkpoint(true);
                            return new Download(latest, source.download(latest.size()));
                        });
        Checkpoint checkpoint = download.checkpoint();
        MerkleLog record = download.record();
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
        Optional<Baseline> previous = baselines.find(origins, checkpoint.poolId());
        Findings findings = new Findings();
        boolean consistent = previous.isEmpty() || previous.get().checkPrefixOf(record, findings);
        RecordVerifier verifier = new RecordVerifier(record, findings);
        try (Progress progress = Progress.of("Verifying the record", record.size())) {
            if (verifier.verify(checkpoint, progress::update)) {
                baselines.save(origins, checkpoint, record, previous, consistent);
            }
        }
        return new RecordVerification(
                checkpoint,
                findings,
                previous.map(baseline -> baseline.leaves().size()).orElse(0),
                consistent,
                verifier.ledger().postedMicros(),
                verifier.ledger().compare(live));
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
            lines.add("\nNot checked:");
            lines.addAll(unchecked);
        }
        lines.add(
                "\nCompare this checkpoint with other members; the same size must have the same root:");
        lines.add("  pool  " + checkpoint.poolId());
        lines.add("  size  " + checkpoint.size());
        lines.add("  root  " + checkpoint.rootHash());
        return String.join("\n", lines);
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
