package coop.sahkar.model.capacity;

import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.TreeMap;

/**
 * What a model's GGUF metadata tells people about it.
 *
 * @param licence empty if it states none
 * @param sampling the recommended values, by their names in requests
 */
public record ModelCard(String licence, Map<String, Double> sampling) {
    private static final int MAX_LICENCE_CHARS = 80;
    private static final Map<String, String> SAMPLING_KEYS =
            Map.of(
                    "general.sampling.temp",
                    "temperature",
                    "general.sampling.top_k",
                    "top_k",
                    "general.sampling.top_p",
                    "top_p",
                    "general.sampling.min_p",
                    "min_p");

    /** The bytes of a value, by GGUF type; 0 for strings and arrays. */
    private static final int[] VALUE_BYTES = {1, 1, 2, 2, 4, 4, 4, 1, 0, 0, 8, 8, 8};

    private static final int UINT32 = 4;
    private static final int INT32 = 5;
    private static final int FLOAT32 = 6;
    private static final int STRING = 8;
    private static final int ARRAY = 9;

    /** Reads {@code Manifest.metadata}. What follows a damaged entry is ignored. */
    public static ModelCard of(ByteBuffer metadata) {
        ByteBuffer in = metadata.duplicate().order(ByteOrder.LITTLE_ENDIAN);
        String licence = "";
        Map<String, Double> sampling = new TreeMap<>();
        try {
            while (in.hasRemaining()) {
                String key = string(in);
                int type = in.getInt();
                if (key.equals("general.license") && type == STRING) {
                    licence = string(in);
                } else if (SAMPLING_KEYS.containsKey(key)
                        && (type == FLOAT32 || type == INT32 || type == UINT32)) {
                    double value =
                            type == FLOAT32
                                    ? Double.parseDouble(Float.toString(in.getFloat()))
                                    : in.getInt();
                    if (Double.isFinite(value) && value >= 0) {
                        sampling.put(SAMPLING_KEYS.get(key), value);
                    }
                } else {
                    skip(in, type);
                }
            }
        } catch (BufferUnderflowException
                | IllegalArgumentException
                | IndexOutOfBoundsException _) {
            // Workers refuse such a model; its card just stays incomplete.
        }
        return new ModelCard(
                licence.length() <= MAX_LICENCE_CHARS ? licence.replaceAll("\\p{C}", " ") : "",
                sampling);
    }

    private static String string(ByteBuffer in) {
        byte[] bytes = new byte[length(in)];
        in.get(bytes);
        return new String(bytes, StandardCharsets.UTF_8);
    }

    private static int length(ByteBuffer in) {
        long length = in.getLong();
        if (length < 0 || length > in.remaining()) {
            throw new BufferUnderflowException();
        }
        return (int) length;
    }

    private static void skip(ByteBuffer in, int type) {
        int elementType = type == ARRAY ? in.getInt() : type;
        for (int left = type == ARRAY ? length(in) : 1; left > 0; left--) {
            int bytes = elementType == STRING ? length(in) : VALUE_BYTES[elementType];
            in.position(in.position() + bytes);
        }
    }
}
