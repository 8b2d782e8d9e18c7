package coop.sahkar.coordinator.accounts;

import com.google.common.base.Enums;
import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.ModerationRules;
import coop.sahkar.governance.Moderation.AddressBlock;
import coop.sahkar.governance.Moderation.Lockdown;
import coop.sahkar.governance.Moderation.Report;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Sets the notice, the lockdown and address blocks, and takes users' reports. Throws and blocks
 * like {@link AccountService}.
 */
public final class ModerationService extends AdminServiceBase {
    /** Each report is an entry in the replicated log. */
    public static final int MAX_REPORTS_PER_DAY = 20;

    /** Addresses change hands, so no block lasts longer. */
    public static final Duration MAX_BLOCK = Duration.ofDays(366);

    private static final int HASH_DIGITS = 16;

    private final AttemptLimiter reports;

    /**
     * The reports of the responses in which one donor's workers took part.
     *
     * @param donor as in {@link Report#donors}
     */
    public record DonorReports(String donor, List<Report> reports) {
        /** One person's many reports count once here. */
        public long reporters() {
            return ofUsers().stream().map(Report::reporter).distinct().count();
        }

        /** The reports that are no findings of replays. */
        public List<Report> ofUsers() {
            return reports.stream().filter(report -> !report.category().isFinding()).toList();
        }

        /** The callers with a report, or with a finding of a replay. */
        long callers() {
            return reports.stream().map(Report::reporter).distinct().count();
        }
    }

    ModerationService(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        super(log, random, unixMillis);
        reports =
                new AttemptLimiter(
                        MAX_REPORTS_PER_DAY, Duration.ofDays(1), "reports today", unixMillis);
    }

    /** Sets the notice to users and donors; empty text removes it. */
    public void setNotice(Caller caller, String text) {
        act(caller, new Command.SetNotice(oneLine(text)));
    }

    /** Starts or changes the lockdown. */
    public void lockDown(Caller caller, String reason, long sinceMillis) {
        if (oneLine(reason).isEmpty()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "Give a reason for the lockdown, which those affected will read.");
        }
        if (sinceMillis > unixMillis.getAsLong()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "A lockdown covers those who joined since a time in the past; give that in Unix seconds.");
        }
        act(caller, new Command.SetLockdown(new Lockdown(sinceMillis, oneLine(reason))));
    }

    public void endLockdown(Caller caller) {
        if (log.latest().accounts().moderation().lockdown().isActive()) {
            act(caller, new Command.SetLockdown(Lockdown.NONE));
        }
    }

    /**
     * Blocks the visitors and new guests of a network, and returns its block, which may end later.
     *
     * @throws IllegalArgumentException if it is no IP address or network
     */
    public AddressBlock block(Caller caller, String network, Duration duration, String reason) {
        long now = unixMillis.getAsLong();
        AddressBlock block =
                AddressBlocks.parse(
                        log.state(), network, oneLine(reason), now, now + duration.toMillis());
        act(caller, new Command.BlockAddress(block));
        return log.state().accounts().moderation().blocks().getOrDefault(block.hash(), block);
    }

    public void unblock(Caller caller, String id) {
        act(caller, new Command.UnblockAddress(id));
    }

    /** Lists the blocks in force, newest first, with a linearizable read. */
    public List<AddressBlock> blocks() {
        return log.latest().accounts().moderation().blocks().values().stream()
                .filter(block -> unixMillis.getAsLong() < block.untilMillis())
                .sorted(Comparator.comparingLong(AddressBlock::atMillis).reversed())
                .toList();
    }

    /**
     * Stores a caller's report of one of their responses.
     *
     * @param donors the owners of the workers that took part; see {@code WorkerStandings#donor}
     */
    public void report(Caller caller, String responseId, String category, List<String> donors) {
        Report.Category known =
                Enums.getIfPresent(Report.Category.class, category.strip().toUpperCase(Locale.ROOT))
                        .toJavaUtil()
                        .filter(found -> !found.isFinding())
                        .orElseThrow(() ->
                                new RefusedException(
                                        Reason.INVALID,
                                        "A report's category is wrong, harmful or spam."));
        reports.acquire(caller.account());
        store(hash("report " + caller.account() + " " + responseId), caller, known, donors);
    }

    /** Stores the finding of a replay of one of this caller's responses. */
    public void reportReplay(Caller caller, Report.Category finding, List<String> donors) {
        store(randomId(), caller, finding, donors);
    }

    private void store(String id, Caller caller, Report.Category category, List<String> donors) {
        propose(
                new Command.ReportResponse(
                        new Report(
                                id,
                                hash("reporter " + caller.account()),
                                category,
                                donors.stream()
                                        .distinct()
                                        .limit(ModerationRules.MAX_DONORS_PER_REPORT)
                                        .toList(),
                                unixMillis.getAsLong())));
    }

    private String hash(String text) {
        return AddressBlocks.hash(log.state(), text).substring(0, HASH_DIGITS);
    }

    /** Groups the current reports by donor, those that concern the most callers first. */
    public List<DonorReports> reportsByDonor(PoolState state) {
        SortedMap<String, List<Report>> byDonor = new TreeMap<>();
        for (Report report : state.accounts().moderation().reports()) {
            if (!report.isExpired(unixMillis.getAsLong())) {
                report.donors()
                        .forEach(donor ->
                                byDonor.computeIfAbsent(donor, _ -> new ArrayList<>()).add(report));
            }
        }
        return byDonor.entrySet().stream()
                .map(donor -> new DonorReports(donor.getKey(), donor.getValue()))
                .sorted(Comparator.comparingLong(DonorReports::callers).reversed())
                .toList();
    }

    /** Pasted text often has line breaks. */
    static String oneLine(String text) {
        return text.strip().replaceAll("\\s+", " ");
    }
}
