package coop.sahkar.deploy.cli.support;

import coop.sahkar.governance.reply.ReplyJson;
import java.util.LinkedHashMap;
import java.util.Map;
import tools.jackson.databind.ObjectWriter;

/** Builds and serializes {@code --json} output. */
public final class Json {
    private static final ObjectWriter WRITER = ReplyJson.MAPPER.writerWithDefaultPrettyPrinter();

    private Json() {}

    /** Builds an ordered object from alternating names and values. */
    public static Map<String, Object> object(Object... fields) {
        Map<String, Object> object = new LinkedHashMap<>();
        for (int i = 0; i < fields.length; i += 2) {
            object.put((String) fields[i], fields[i + 1]);
        }
        return object;
    }

    public static String write(Object value) {
        return WRITER.writeValueAsString(value);
    }
}
