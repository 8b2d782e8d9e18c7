package coop.sahkar.deploy.cli.batch;

import com.google.common.hash.Hashing;
import tools.jackson.databind.JsonNode;

/** A line of the input that is not blank. */
sealed interface Row {
    /** The line's number, from 1. */
    int line();

    JsonNode customId();

    /**
     * A request.
     *
     * @param path the API's path
     * @param body its JSON, without the service tier
     * @param prompt its text in the order in which a model reads it; empty if none of it is cached
     */
    record Request(int line, JsonNode customId, String path, String body, String prompt)
            implements Row {
        /** Changes with anything that the result depends on. */
        long fingerprint() {
            return Hashing.murmur3_128()
                    .hashUnencodedChars(line + " " + customId + path + body)
                    .asLong();
        }
    }

    /** A line that is not a valid request. */
    record Invalid(int line, JsonNode customId, String reason) implements Row {}
}
