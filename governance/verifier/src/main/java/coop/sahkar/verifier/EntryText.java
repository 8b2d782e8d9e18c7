package coop.sahkar.verifier;

import coop.sahkar.base.HumanFormat;
import java.math.BigDecimal;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Describes the record's entries in plain words, safely for a terminal. */
public final class EntryText {
    private static final Pattern FIELD = Pattern.compile("\\{(\\w+)}");

    /** Control characters, line separators and bidirectional overrides. */
    private static final Pattern UNPRINTABLE =
            Pattern.compile("[\\p{Cc}\\x{2028}-\\x{202e}\\x{2066}-\\x{2069}]");

    private EntryText() {}

    /** Returns an entry's time and description on one line. */
    public static String describe(String line) {
        try {
            LogEntry entry = LogEntry.parse(0, line);
            String template =
                    template(entry)
                            + (entry.has("key_issued_by")
                                    ? ", with an API key issued by {key_issued_by}"
                                    : "")
                            + (entry.has("reason") ? ": \"{reason}\"" : "");
            String text =
                    FIELD.matcher(template)
                            .replaceAll(field ->
                                    Matcher.quoteReplacement(value(entry, field.group(1))));
            return HumanFormat.timestamp(entry.number("at")) + "  " + printable(text);
        } catch (IllegalArgumentException | ArithmeticException e) {
            return printable("A malformed entry: " + e.getMessage());
        }
    }

    static String printable(String text) {
        return UNPRINTABLE.matcher(text).replaceAll(" ");
    }

    private static String template(LogEntry entry) {
        String byVote = entry.has("proposal") ? " through proposal {proposal}" : "";
        return switch (entry.type()) {
            case "start" ->
                    "The record started; members with a vote: " + entry.texts("members").size();
            case "coordinator_key" -> "A coordinator registered its signing key {key_id}";
            case "member_joined" -> "{member} became a voting member" + byVote;
            case "member_left" -> "{member} lost their vote" + byVote;
            case "device_added" -> "{member} added device {device}";
            case "device_removed" -> "{member} removed device {device}";
            case "replacement_requested" ->
                    "{member} asked to replace all signing keys on {effective_at}";
            case "approval_required" ->
                    "Device {device} of {member} needs the members' approval; the API key came from {issuers}";
            case "replacement_approved" -> "{actor} approved device {device} of {member}";
            case "replacement_cancelled" -> "{actor} cancelled the key replacement of {member}";
            case "replacement_completed" -> "Device {device} replaced all signing keys of {member}";
            case "api_key_recovered" -> "{member} recovered access with the new API key {key}";
            case "proposal" ->
                    "{author} opened proposal {id} to "
                            + switch (entry.text("kind")) {
                                case "policy" -> "set {changes}";
                                case "overturn" -> "overturn entry {subject}";
                                case "approve_key" -> "approve the signing key {subject}";
                                default -> "{kind} {subject}";
                            };
            case "ballot" ->
                    "{member} voted %s {proposal}%s"
                            .formatted(
                                    entry.flag("in_favour") ? "for" : "against",
                                    entry.has("signature") ? "" : " (unsigned)");
            case "result" ->
                    "Proposal {proposal} %s: {yes} for, {no} against, of {members} members"
                            .formatted(
                                    switch (entry.text("outcome")) {
                                        case "no_quorum" -> "missed its quorum";
                                        case "impossible" ->
                                                "passed but could not be carried out"
                                                        + (entry.has("problem")
                                                                ? " ({problem})"
                                                                : "");
                                        default -> "was {outcome}";
                                    });
            case "posting" -> "The ledger posted {earned} credits";
            case "action" -> "{actor} " + actionTemplate(entry);
            default -> "An entry of type {type}; --json shows it";
        };
    }

    private static String actionTemplate(LogEntry entry) {
        return switch (entry.event()) {
            case "policy" ->
                    "set {changes}"
                            + (entry.texts("overrides").isEmpty()
                                    ? ""
                                    : ", overriding {overrides}");
            case "publish" -> "published {subject}";
            case "add_draft_model" -> "added {subject}, which only drafts for other models";
            case "republish" ->
                    "published {subject} again (sources: {sources_added} added, {sources_removed} removed%s)"
                            .formatted(
                                    entry.number("min_stages") > 0
                                            ? "; minimum stages: {min_stages}"
                                            : "");
            case "withdraw" -> "withdrew {subject}, effective {effective_at}";
            case "cancel_withdrawal" -> "cancelled the withdrawal of {subject}";
            case "remove_model" -> "removed model {subject}";
            case "draft_model" -> setting(entry, "draft model", "the default");
            case "context_length" -> setting(entry, "context length", "the policy's");
            case "defaults" -> setting(entry, "request defaults", "none");
            case "pinned" ->
                    entry.text("value").equals("on") ? "pinned {subject}" : "unpinned {subject}";
            case "move_name" -> "moved a model's name to {subject}";
            case "exclude_worker" -> "excluded worker {subject}";
            case "readmit_worker" -> "readmitted worker {subject}";
            case "forget_worker" -> "removed worker {subject}";
            case "revoke_node" -> "revoked the certificate of {role} {subject}";
            case "issue_token" ->
                    "created a {role} join token (uses: {uses}; expires {expires_at})";
            case "enrol_node" ->
                    "enrolled {role} {subject}" + (entry.has("owner") ? " for {owner}" : "");
            case "remove_node" -> "removed their own {role} {subject}";
            case "create_invitation" ->
                    "created the {role} invitation {subject} (uses: {uses}; expires {expires_at})";
            case "revoke_invitation" -> "revoked invitation {subject}";
            case "sign_up" ->
                    "signed up with the {role} role"
                            + (entry.has("invitation") ? ", using invitation {invitation}" : "");
            case "change_role" -> "changed the role of {subject} from {before} to {value}";
            case "raise_level" -> "moved to feature level {subject} after an upgrade";
            case "issue_key" -> "issued the {role} API key {key} for {subject}";
            case "revoke_key" -> "revoked the API key {key} of {subject}";
            case "create_account" -> "created the {role} account {subject}";
            case "change_tier" -> "moved {subject} from tier {before} to {value}";

            case "recall" -> "took the operator role from {subject}";
            case "add_coordinator" -> "added coordinator {subject}";
            case "remove_coordinator" -> "removed coordinator {subject}";
            case "restore_backup" ->
                    "restored a backup; entries written after that backup are lost";
            case "claim_credits" -> "claimed the earlier credits of worker {subject}";
            case "overturn" -> "overturned entry {subject}";
            case "appoint" -> "made {subject} an operator";
            default -> moderationTemplate(entry);
        };
    }

    private static String moderationTemplate(LogEntry entry) {
        String accounts =
                entry.has("accounts") && entry.texts("accounts").size() > 1
                        ? "{subject} accounts"
                        : "the account {subject}";
        String block =
                entry.has("blocked_until")
                        ? ", and blocked sign-up from the same network until {blocked_until}"
                        : "";
        return switch (entry.event()) {
            case "suspend" -> "suspended " + accounts + block;
            case "reinstate" -> "reinstated " + accounts;
            case "admit_account" -> "admitted " + accounts + " to membership";
            case "delete_account" -> "deleted " + accounts + block;
            case "expire_accounts" -> "deleted " + accounts + " for being idle";
            case "block_address" -> "blocked a network as {subject} until {expires_at}";
            case "unblock_address" -> "lifted the address block {subject}";
            case "notice" ->
                    entry.has("value") ? "set the notice \"{value}\"" : "removed the notice";
            case "lockdown" ->
                    "started a lockdown of "
                            + (entry.number("since") == 0
                                    ? "all guests"
                                    : "the guests who joined since {since}");
            case "end_lockdown" -> "ended the lockdown";
            default -> "performed {action} {subject}";
        };
    }

    private static String value(LogEntry entry, String field) {
        return switch (field) {
            case "actor" ->
                    entry.has("proposal")
                            ? "Proposal " + entry.text("proposal")
                            : entry.has("by") ? entry.text("by") : "The pool";
            case "changes" ->
                    entry.values(field).entrySet().stream()
                            .map(change -> change.getKey() + "=" + change.getValue())
                            .collect(Collectors.joining(", "));
            case "overrides", "issuers" -> String.join(", ", entry.texts(field));
            case "effective_at", "expires_at", "blocked_until", "since" ->
                    HumanFormat.timestamp(entry.number(field));
            case "yes", "no", "members", "uses", "sources_added", "sources_removed", "min_stages" ->
                    Long.toString(entry.number(field));
            case "earned" ->
                    BigDecimal.valueOf(LedgerReplay.sum(entry.amounts(field)), 6).toPlainString();
            default -> entry.text(field);
        };
    }

    private static String setting(LogEntry entry, String name, String unset) {
        return "set the %s of {subject} to %s"
                .formatted(name, entry.has("value") ? "{value}" : unset);
    }
}
