package coop.sahkar.deploy.cli.admin;

import static coop.sahkar.deploy.terminal.TerminalText.escape;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.reply.PeopleReplies.Block;
import coop.sahkar.governance.reply.PeopleReplies.ChangedAccounts;
import coop.sahkar.governance.reply.PeopleReplies.PeoplePage;
import coop.sahkar.governance.reply.PeopleReplies.Person;
import coop.sahkar.governance.reply.PeopleReplies.ReportedDonor;
import java.util.List;
import java.util.Map;

/** Formats the responses of the routes for accounts, blocks and reports. */
final class PeopleReport {
    private static final int MAX_NAMES = 20;

    private PeopleReport() {}

    /** Formats a page of accounts, which follows {@code first} others. */
    static String people(PeoplePage page, int first) {
        List<Person> people = page.data();
        if (people.isEmpty()) {
            return "No accounts match; 'sahkar invite' creates a link for a new one.";
        }
        Table table =
                new Table(
                        "NAME",
                        "ROLE",
                        "TIER",
                        "JOINED",
                        "NETWORK",
                        "MACHINES",
                        "TOKENS TODAY",
                        "REPORTS");
        StringBuilder notes = new StringBuilder();
        for (Person person : people) {
            String name = escape(person.name());
            table.row(
                    name,
                    escape(person.role())
                            + (person.suspension().isEmpty() ? "" : ", suspended")
                            + (person.lockedOut().orElse(false) ? ", locked out" : ""),
                    escape(person.tier()),
                    time(person.createdAt()),
                    escape(person.network().orElse("-")),
                    person.machines(),
                    person.tokensToday(),
                    person.reports());
            person.profile()
                    .application()
                    .ifPresent(application ->
                            notes.append(
                                    "%s applies for membership: %s\n"
                                            .formatted(name, escape(application.text()))));
            person.suspension()
                    .ifPresent(reason ->
                            notes.append("%s is suspended: %s\n".formatted(name, escape(reason))));
        }
        long next = (long) first + people.size();
        long more = page.total() - next;
        if (more > 0) {
            notes.append("... %d more; add --first %d for the next page.\n".formatted(more, next));
        }
        return table + (notes.isEmpty() ? "" : "\n" + notes);
    }

    /**
     * Formats the result of an action; {@code template} has one placeholder, for the number of
     * accounts.
     */
    static String changed(ChangedAccounts result, String template) {
        long count = result.count();
        if (count == 0) {
            return "No account was changed; 'sahkar people' lists them.";
        }
        List<String> names = result.names().stream().limit(MAX_NAMES).toList();
        return escape(
                "%s: %s%s."
                        .formatted(
                                template.formatted(count(count, "account")),
                                String.join(", ", names),
                                count > names.size()
                                        ? " and %d more".formatted(count - names.size())
                                        : ""));
    }

    static String blocked(Block block) {
        return "Blocked %s until %s; to lift the block, run 'sahkar people unblock %s'."
                .formatted(
                        escape(block.network().orElse("")),
                        time(block.expiresAt()),
                        escape(block.id()));
    }

    static String blocks(List<Block> blocks) {
        Table table = new Table("BLOCK", "NETWORK", "EXPIRES", "REASON");
        for (Block block : blocks) {
            table.row(
                    escape(block.id()),
                    escape(block.network().orElse("(of a sign-up)")),
                    time(block.expiresAt()),
                    escape(block.reason()));
        }
        return blocks.isEmpty() ? "No network is blocked." : table.toString();
    }

    static String reports(List<ReportedDonor> donors) {
        Table table =
                new Table(
                        "DONOR",
                        "REPORTERS",
                        "WRONG",
                        "HARMFUL",
                        "SPAM",
                        "DISPUTED",
                        "FAILED",
                        "ALONE",
                        "LAST");
        for (ReportedDonor donor : donors) {
            Map<String, Long> replays = donor.replays().orElse(Map.of());
            table.row(
                    escape(donor.donor())
                            + (donor.guest() ? " (guest)" : "")
                            + donor.state()
                                    .filter(state -> !state.equals("active"))
                                    .map(state -> " (" + escape(state) + ")")
                                    .orElse(""),
                    donor.reporters(),
                    donor.categories().getOrDefault("wrong", 0L),
                    donor.categories().getOrDefault("harmful", 0L),
                    donor.categories().getOrDefault("spam", 0L),
                    replays.getOrDefault("disputed", 0L),
                    replays.getOrDefault("failed", 0L) + replays.getOrDefault("failed_alone", 0L),
                    replays.getOrDefault("failed_alone", 0L),
                    time(donor.lastAt()));
        }
        return donors.isEmpty()
                ? "No response has been reported, and no replay has found a difference."
                : table
                        + "\nA report counts against every donor on the response's route."
                        + "\nReplays on members' machines found small differences (DISPUTED) or gross ones (FAILED)."
                        + "\nALONE: no other guest can have caused the failure; three, for different callers, suspend a guest.";
    }

    static String count(long count, String noun) {
        return "%d %s%s".formatted(count, noun, count == 1 ? "" : "s");
    }

    static String time(long unixSeconds) {
        return HumanFormat.timestamp(unixSeconds * 1_000);
    }
}
