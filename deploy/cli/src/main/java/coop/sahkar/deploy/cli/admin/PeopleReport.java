package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.deploy.terminal.TerminalText;
import java.util.List;
import tools.jackson.databind.JsonNode;

/** Formats the responses of the routes for accounts, blocks and reports. */
final class PeopleReport {
    private static final int MAX_NAMES = 20;

    private PeopleReport() {}

    /** Formats a page of accounts, which follows {@code first} others. */
    static String people(JsonNode page, int first) {
        JsonNode people = page.path("data");
        if (people.isEmpty()) {
            return "No accounts match; 'sahkar invite' creates a link for a new one.";
        }
        Table table =
                new Table("NAME", "ROLE", "TIER", "JOINED", "MACHINES", "TOKENS TODAY", "REPORTS");
        StringBuilder notes = new StringBuilder();
        for (JsonNode person : people) {
            String suspension = text(person, "suspension");
            table.row(
                    text(person, "name"),
                    text(person, "role") + (suspension.isEmpty() ? "" : ", suspended"),
                    text(person, "tier"),
                    time(person, "created_at"),
                    person.path("machines").asInt(0),
                    person.path("tokens_today").asLong(0),
                    person.path("reports").asInt(0));
            if (person.hasNonNull("application")) {
                notes.append(
                        "%s applies for membership: %s\n"
                                .formatted(
                                        text(person, "name"),
                                        text(person.path("application"), "text")));
            }
            if (!suspension.isEmpty()) {
                notes.append("%s is suspended: %s\n".formatted(text(person, "name"), suspension));
            }
        }
        long next = (long) first + people.size();
        long more = page.path("total").asLong(0) - next;
        if (more > 0) {
            notes.append("... %d more; add --first %d for the next page.\n".formatted(more, next));
        }
        return table + (notes.isEmpty() ? "" : "\n" + notes);
    }

    /**
     * Formats the result of an action; {@code template} has one placeholder, for the number of
     * accounts.
     */
    static String changed(JsonNode result, String template) {
        long count = result.path("count").asLong(0);
        if (count == 0) {
            return "No account was changed; 'sahkar people' lists them.";
        }
        List<String> names =
                result.path("names")
                        .valueStream()
                        .limit(MAX_NAMES)
                        .map(JsonNode::asString)
                        .toList();
        return TerminalText.escape(
                "%s: %s%s."
                        .formatted(
                                template.formatted(count(count, "account")),
                                String.join(", ", names),
                                count > names.size()
                                        ? " and %d more".formatted(count - names.size())
                                        : ""));
    }

    static String blocked(JsonNode block) {
        return "Blocked %s until %s; to lift the block, run 'sahkar people unblock %s'."
                .formatted(text(block, "network"), time(block, "expires_at"), text(block, "id"));
    }

    static String blocks(JsonNode blocks) {
        Table table = new Table("BLOCK", "NETWORK", "EXPIRES", "REASON");
        for (JsonNode block : blocks) {
            table.row(
                    text(block, "id"),
                    block.hasNonNull("network") ? text(block, "network") : "(of a sign-up)",
                    time(block, "expires_at"),
                    text(block, "reason"));
        }
        return blocks.isEmpty() ? "No network is blocked." : table.toString();
    }

    static String reports(JsonNode donors) {
        Table table = new Table("DONOR", "REPORTERS", "WRONG", "HARMFUL", "SPAM", "LAST");
        for (JsonNode donor : donors) {
            table.row(
                    text(donor, "donor") + (donor.path("guest").asBoolean(false) ? " (guest)" : ""),
                    donor.path("reporters").asInt(0),
                    donor.at("/categories/wrong").asInt(0),
                    donor.at("/categories/harmful").asInt(0),
                    donor.at("/categories/spam").asInt(0),
                    time(donor, "last_at"));
        }
        return donors.isEmpty()
                ? "No response has been reported."
                : table + "\nA report counts against every donor on the response's route.";
    }

    static String count(long count, String noun) {
        return "%d %s%s".formatted(count, noun, count == 1 ? "" : "s");
    }

    /** Returns a text field, safe to print; empty if it is null. */
    static String text(JsonNode json, String field) {
        return json.hasNonNull(field) ? TerminalText.escape(json.path(field).asString("")) : "";
    }

    static String time(JsonNode json, String field) {
        return HumanFormat.timestamp(json.path(field).asLong(0) * 1_000);
    }
}
