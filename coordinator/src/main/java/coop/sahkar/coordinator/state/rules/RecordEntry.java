package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.governance.Governance;
import java.util.Collection;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Builds one entry of the public record: a line of JSON. Every coordinator must produce the same
 * bytes, so a change to any entry's fields or their order needs a new feature level.
 */
final class RecordEntry {
    private static final JsonMapper JSON = new JsonMapper();

    private final ObjectNode json = JSON.createObjectNode();

    private RecordEntry() {}

    static RecordEntry of(String type, long atMillis) {
        return new RecordEntry().put("type", type).put("at", atMillis);
    }

    /** Starts an entry that names its actor. */
    static RecordEntry of(String type, PoolState state, Actor actor) {
        return of(type, actor.atMillis())
                .put("by", state.accounts().nameOf(actor.account()))
                .put("key_issued_by", state.accounts().nameOf(actor.keyIssuedBy()))
                .put("reason", actor.reason())
                .put("proposal", actor.proposalId());
    }

    /** Starts the entry of an administrative action. */
    static RecordEntry action(String action, String subject, PoolState state, Actor actor) {
        return of("action", state, actor).put("action", action).put("subject", subject);
    }

    static JsonNode read(PoolState state, int index) {
        return JSON.readTree(state.governance().record().entry(index));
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
