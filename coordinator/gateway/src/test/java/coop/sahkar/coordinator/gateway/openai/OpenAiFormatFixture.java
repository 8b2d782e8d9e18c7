package coop.sahkar.coordinator.gateway.openai;

import coop.sahkar.proto.CallRules;
import org.jspecify.annotations.Nullable;

/** Creates a {@link OpenAiFormat} with defaults for the fields that a test does not need. */
public final class OpenAiFormatFixture {
    private OpenAiFormatFixture() {}

    public static OpenAiFormat of(
            CompletionJson completionJson, int choices, @Nullable CallRules rules) {
        return new OpenAiFormat(completionJson, choices, rules, false, false, null, null);
    }
}
