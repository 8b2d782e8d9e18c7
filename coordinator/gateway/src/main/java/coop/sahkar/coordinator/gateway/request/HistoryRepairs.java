package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import java.util.function.BiConsumer;
import tools.jackson.databind.JsonNode;

/**
 * Decides whether a faulty message is repaired or refused, and records whether any was repaired.
 *
 * <p>Clients resend the whole history, often including a message that was just refused. So only the
 * latest turn can be refused: the last message, and the user message that the response is for if
 * only system messages or an assistant prefill follow it.
 */
public final class HistoryRepairs {
    private boolean inLatestTurn = true;
    private boolean anyRepaired;

    /** Passes each message to {@code reader} with its path, such as {@code messages[2]}. */
    public void forEach(JsonNode messages, String field, BiConsumer<JsonNode, String> reader) {
        int last = messages.size() - 1;
        int userIndex = role(messages, last).equals("assistant") ? last - 1 : last;
        while (role(messages, userIndex).matches("system|developer")) {
            userIndex--;
        }
        for (int i = 0; i <= last; i++) {
            inLatestTurn = i == last || (i == userIndex && role(messages, i).equals("user"));
            reader.accept(messages.get(i), field + "[" + i + "]");
        }
    }

    private static String role(JsonNode messages, int index) {
        return messages.path(index).path("role").asString("");
    }

    /**
     * Reports a fault that the caller goes on to repair.
     *
     * @param problem completes a sentence that begins with {@code field}
     * @throws InvalidRequestException if the fault is in the latest turn
     */
    public void refuseIfLatest(String field, String problem) {
        if (inLatestTurn) {
            throw new InvalidRequestException(field, field + " " + problem);
        }
        markRepaired();
    }

    /** Records a repair that is acceptable in any turn. */
    public void markRepaired() {
        anyRepaired = true;
    }

    /** True if something was repaired or dropped. */
    public boolean anyRepaired() {
        return anyRepaired;
    }
}
