package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.governance.Governance;
import java.util.Collection;
import java.util.Locale;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Builds one entry of the public record: a line of JSON. Every coordinator must produce the same
 * bytes, so a change to any entry's fields or their order needs a new feature level. {@code
 * RecordEntryTest} pins them.
 */
final class RecordEntry {
    private static final JsonMapper JSON = new JsonMapper();

    /** The entry types. Their lower-case names are in the record, so they never change. */
    enum EntryType {
        START,
        COORDINATOR_KEY,
        MEMBER_JOINED,
        MEMBER_LEFT,
        DEVICE_ADDED,
        DEVICE_REMOVED,
        REPLACEMENT_REQUESTED,
        APPROVAL_REQUIRED,
        REPLACEMENT_APPROVED,
        REPLACEMENT_CANCELLED,
        REPLACEMENT_COMPLETED,
        API_KEY_RECOVERED,
        PROPOSAL,
        BALLOT,
        RESULT,
        ACTION,
        POSTING
    }

    /** The actions of {@link EntryType#ACTION}, named in the same way. */
    enum Action {
        POLICY,
        PUBLISH,
        REPUBLISH,
        WITHDRAW,
        CANCEL_WITHDRAWAL,
        REMOVE_MODEL,
        MOVE_NAME,
        DRAFT_MODEL,
        ADD_DRAFT_MODEL,
        CONTEXT_LENGTH,
        PINNED,
        DEFAULTS,
        EXCLUDE_WORKER,
        READMIT_WORKER,
        FORGET_WORKER,
        CLAIM_CREDITS,
        ISSUE_TOKEN,
        ENROL_NODE,
        REMOVE_NODE,
        REVOKE_NODE,
        CREATE_INVITATION,
        REVOKE_INVITATION,
        SIGN_UP,
        CREATE_ACCOUNT,
        CHANGE_ROLE,
        CHANGE_TIER,
        SUSPEND,
        REINSTATE,
        ADMIT_ACCOUNT,
        DELETE_ACCOUNT,
        EXPIRE_ACCOUNTS,
        BLOCK_ADDRESS,
        UNBLOCK_ADDRESS,
        NOTICE,
        LOCKDOWN,
        END_LOCKDOWN,
        ISSUE_KEY,
        REVOKE_KEY,
        APPOINT,
        RECALL,
        ADD_COORDINATOR,
        REMOVE_COORDINATOR,
        RAISE_LEVEL,
        RESTORE_BACKUP,
        OVERTURN
    }

    private final ObjectNode json = JSON.createObjectNode();

    private RecordEntry() {}

    static RecordEntry of(EntryType type, long atMillis) {
        return new RecordEntry().put("type", label(type)).put("at", atMillis);
    }

    /** Starts an entry that names its actor. */
    static RecordEntry of(EntryType type, PoolState state, Actor actor) {
        return of(type, actor.atMillis())
                .put("by", state.accounts().recordNameOf(actor.account()))
                .put("key_issued_by", state.accounts().nameOf(actor.keyIssuedBy()))
                .put("reason", actor.reason())
                .put("proposal", actor.proposalId());
    }

    /** Starts the entry of an administrative action. */
    static RecordEntry action(Action action, String subject, PoolState state, Actor actor) {
        return of(EntryType.ACTION, state, actor)
                .put("action", label(action))
                .put("subject", subject);
    }

    static JsonNode read(PoolState state, int index) {
        return JSON.readTree(state.governance().record().entry(index));
    }

    static String label(Enum<?> name) {
        return name.name().toLowerCase(Locale.ROOT);
    }

    /** Adds a field, unless the text is empty. */
    RecordEntry put(String name, String text) {
        if (!text.isEmpty()) {
            json.put(name, text);
        }
        return this;
    }

    RecordEntry put(String name, long number) {
        json.put(name, number);
        return this;
    }

    RecordEntry put(String name, boolean flag) {
        json.put(name, flag);
        return this;
    }

    RecordEntry putTexts(String name, Collection<String> texts) {
        texts.forEach(json.putArray(name)::add);
        return this;
    }

    RecordEntry putValues(String name, Map<String, String> values) {
        ObjectNode object = json.putObject(name);
        values.forEach(object::put);
        return this;
    }

    RecordEntry putAmounts(String name, Map<String, Long> amounts) {
        ObjectNode object = json.putObject(name);
        amounts.forEach(object::put);
        return this;
    }

    PoolState appendTo(PoolState state) {
        Governance governance = state.governance();
        return StateChange.withGovernance(
                state,
                governance.withRecord(governance.record().append(JSON.writeValueAsString(json))));
    }
}
