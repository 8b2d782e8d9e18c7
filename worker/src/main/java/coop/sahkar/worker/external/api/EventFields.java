package coop.sahkar.worker.external.api;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.external.api.Completer.Logprob;
import java.util.ArrayList;
import java.util.List;
import tools.jackson.databind.JsonNode;

/** Reads the fields of events, and fails on those that are missing or of the wrong type. */
record EventFields(EngineHttp http) {
    byte[] text(JsonNode text) throws EngineException {
        if (!text.isString()) {
            throw http.malformed("an event without text");
        }
        return text.stringValue().getBytes(UTF_8);
    }

    /** Returns an array of token ids; empty if it is missing. */
    int[] ids(JsonNode array) throws EngineException {
        int[] ids = new int[array.size()];
        for (int i = 0; i < ids.length; i++) {
            ids[i] = array.path(i).asInt(-1);
            if (ids[i] < 0) {
                throw http.malformed("an invalid token id");
            }
        }
        return ids;
    }

    /** Null stands for negative infinity, which JSON lacks. */
    float logprob(JsonNode value) throws EngineException {
        if (!value.isNumber() && !value.isNull()) {
            throw http.malformed("a token without the requested logprobs");
        }
        return value.isNull() ? -Float.MAX_VALUE : (float) value.asDouble(-Float.MAX_VALUE);
    }

    /** Reads a token's entry in the format of llama-server and Ollama: itself, then the top. */
    List<Logprob> logprobs(JsonNode entry, int count) throws EngineException {
        List<Logprob> logprobs = new ArrayList<>();
        logprobs.add(candidate(entry));
        for (JsonNode top : entry.path("top_logprobs")) {
            if (logprobs.size() < count) {
                logprobs.add(candidate(top));
            }
        }
        return logprobs;
    }

    private Logprob candidate(JsonNode entry) throws EngineException {
        JsonNode values = entry.path("bytes");
        byte[] bytes = new byte[values.size()];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) values.path(i).asInt(0);
        }
        return new Logprob(entry.path("id").asInt(-1), bytes, logprob(entry.path("logprob")));
    }
}
