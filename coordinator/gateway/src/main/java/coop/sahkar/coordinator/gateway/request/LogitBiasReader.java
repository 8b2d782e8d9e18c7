package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LogitBias;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.List;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;

/**
 * Reads {@code logit_bias} in llama-server's shapes: an object, or an array of pairs. A key is a
 * token id or a text, which the head tokenizes; a value is a number, or false for a ban.
 */
final class LogitBiasReader {
    private static final String BIAS = "logit_bias";

    /** Token ids to ban, as SillyTavern sends them: an array, or a string with commas. */
    private static final String BANS = "custom_token_bans";

    static final List<String> NAMES = List.of(BIAS, BANS);

    private static final Pattern INTEGER = Pattern.compile("[+-]?[0-9]+");

    private LogitBiasReader() {}

    static void read(JsonFields fields, SamplingMessage.Builder sampling) {
        JsonNode bias = fields.get(BIAS);
        if (bias != null && !bias.equals(Json.stringNode(""))) { // an empty form field
            readBias(bias, sampling);
        }
        JsonNode bans = fields.get(BANS);
        if (bans != null) {
            readBans(bans, sampling);
        }
    }

    private static void readBias(JsonNode bias, SamplingMessage.Builder sampling) {
        if (!bias.isContainer()) {
            throw malformed();
        }
        checkCount(bias.size(), BIAS);
        if (bias.isObject()) {
            bias.forEachEntry((key, value) -> {
                if (INTEGER.matcher(key).matches()) {
                    addToken(sampling, tokenId(key, BIAS), value(value));
                } else {
                    addText(sampling, Json.stringNode(key), value(value));
                }
            });
            return;
        }
        for (JsonNode pair : bias) {
            if (!pair.isArray() || pair.size() != 2) {
                throw malformed();
            }
            JsonNode key = pair.get(0);
            if (key.isString()) {
                addText(sampling, key, value(pair.get(1)));
            } else {
                addToken(sampling, tokenId(key.asString(""), BIAS), value(pair.get(1)));
            }
        }
    }

    private static void readBans(JsonNode bans, SamplingMessage.Builder sampling) {
        List<String> ids =
                bans.isArray()
                        ? bans.valueStream().map(id -> id.asString("?")).toList()
                        : List.of(
                                JsonFields.text(bans, BANS).split(",", Limits.MAX_LOGIT_BIAS + 1));
        checkCount(ids.size(), BANS);
        for (String id : ids) {
            if (!id.isBlank()) {
                addToken(sampling, tokenId(id.strip(), BANS), LogitBias.BAN);
            }
        }
    }

    private static void addToken(SamplingMessage.Builder sampling, int token, float bias) {
        sampling.putLogitBias(
                token, LogitBias.combine(sampling.getLogitBiasOrDefault(token, 0), bias));
    }

    private static void addText(SamplingMessage.Builder sampling, JsonNode key, float bias) {
        String text = JsonFields.text(key, BIAS);
        if (!text.isEmpty()) {
            sampling.addTextBiasBuilder().setText(text).setBias(bias);
        }
    }

    private static float value(JsonNode value) {
        if (value.isBoolean() && !value.booleanValue()) {
            return LogitBias.BAN;
        }
        if (value.isNumber() && Math.abs(value.asDouble(Double.NaN)) <= LogitBias.MAX) {
            return (float) value.asDouble();
        }
        throw new InvalidRequestException(
                BIAS,
                "A logit_bias value must be a number from -100 to 100, or false to ban a token.");
    }

    private static int tokenId(String text, String field) {
        try {
            int token = Integer.parseInt(text);
            if (token >= 0) {
                return token;
            }
        } catch (NumberFormatException _) {
            // Refused below.
        }
        throw new InvalidRequestException(
                field, "A token id in %s must be a whole number, 0 or more.".formatted(field));
    }

    private static void checkCount(int count, String field) {
        if (count > Limits.MAX_LOGIT_BIAS) {
            throw new InvalidRequestException(
                    field,
                    "%s may name at most %d tokens.".formatted(field, Limits.MAX_LOGIT_BIAS));
        }
    }

    private static InvalidRequestException malformed() {
        return new InvalidRequestException(
                BIAS,
                "logit_bias must be an object such as {\"42\": -5} or an array such as [[42, -5], [\"text\", false]].");
    }
}
