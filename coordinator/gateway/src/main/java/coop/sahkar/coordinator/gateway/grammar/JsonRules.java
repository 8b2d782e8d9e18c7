package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.Json;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/** The GBNF rules for JSON that all schemas share. A grammar includes only those that it uses. */
public final class JsonRules {
    private static final Map<String, String> RULES =
            Map.ofEntries(
                    Map.entry("comma", "\",\" \" \"?"),
                    Map.entry("colon", "\":\" \" \"?"),
                    Map.entry("hex", "[0-9a-f]"),
                    Map.entry("date", "[12] [0-9]{3} \"-\" monthday | leapyear \"-02-29\""),
                    Map.entry(
                            "monthday",
                            "(\"0\" [13578] | \"1\" [02]) \"-\" (firstdays | \"29\" | \"3\" [01])"
                                    + " | (\"0\" [469] | \"11\") \"-\" (firstdays | \"29\" | \"30\")"
                                    + " | \"02-\" firstdays"),
                    Map.entry("firstdays", "\"0\" [1-9] | \"1\" [0-9] | \"2\" [0-8]"),
                    Map.entry(
                            "leapyear",
                            "[12] [0-9] (\"0\" [48] | [2468] [048] | [13579] [26])"
                                    + " | (\"12\" | \"16\" | \"20\" | \"24\" | \"28\") \"00\""),
                    Map.entry(
                            "clock",
                            "(\"0\" [0-9] | \"1\" [0-9] | \"2\" [0-3]) \":\" [0-5] [0-9] \":\" [0-5]"
                                    + " [0-9] \"Z\""),
                    Map.entry(
                            "char",
                            "[^\"\\\\\\x00-\\x1F\\x7F] | \"\\\\\" ([\"\\\\/bfnrt] | \"u\" unit)"),
                    // Four hexadecimal digits that are not a surrogate.
                    Map.entry("unit", "[0-9a-cA-CeEfF] [0-9a-fA-F]{3} | [dD] [0-7] [0-9a-fA-F]{2}"),
                    Map.entry("string", "\"\\\"\" char* \"\\\"\""),
                    Map.entry("integer", "\"-\"? (\"0\" | [1-9] [0-9]{0,14})"),
                    Map.entry(
                            "number",
                            "\"-\"? (\"0\" | [1-9] [0-9]{0,14}) (\".\" [0-9]{1,15})? ([eE] [-+]?"
                                    + " [0-9]{1,2})?"),
                    Map.entry("boolean", "\"true\" | \"false\""),
                    Map.entry("null", "\"null\""),
                    Map.entry("value", "object | array | string | number | boolean | null"),
                    Map.entry("object", "\"{\" (member (comma member)*)? \"}\""),
                    Map.entry("member", "string colon value"),
                    Map.entry("array", "\"[\" (value (comma value)*)? \"]\""));

    private JsonRules() {}

    /** Returns a rule's body; null if there is no such rule. */
    static @Nullable String body(String name) {
        return RULES.get(name);
    }

    /** Returns the GBNF terminal for a JSON value. */
    static String literal(JsonNode value) {
        return literal(Json.write(value));
    }

    /** Returns the GBNF terminal for a text. */
    public static String literal(String raw) {
        StringBuilder text = new StringBuilder("\"");
        for (int i = 0; i < raw.length(); i++) {
            char c = raw.charAt(i);
            switch (c) {
                case '"', '\\' -> text.append('\\').append(c);
                default -> {
                    if (c < 0x20 || c == 0x7F) {
                        text.append("\\x%02X".formatted((int) c));
                    } else {
                        text.append(c);
                    }
                }
            }
        }
        return text.append('"').toString();
    }
}
