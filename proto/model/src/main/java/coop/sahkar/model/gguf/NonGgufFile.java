package coop.sahkar.model.gguf;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Identifies files that users pass by mistake instead of a GGUF file, by their first bytes. */
final class NonGgufFile {
    /** Number of leading bytes needed to identify a file. */
    static final int PREFIX_BYTES = 32;

    private static final String MODEL_HINT =
            "give a .gguf file or a hub model, such as hf.co/USER/REPO:Q4_K_M";

    private static final String CONVERT_HINT =
            "use a GGUF version: download one from a hub, or create it with convert_hf_to_gguf.py from"
                    + " llama.cpp";

    private static final Map<String, String> MESSAGE_BY_MAGIC = new LinkedHashMap<>();

    static {
        MESSAGE_BY_MAGIC.put(
                "version https://git-lfs",
                "it is a Git LFS pointer; run 'git lfs pull' in that folder");
        MESSAGE_BY_MAGIC.put(
                "<",
                "it is a web page; download the file itself, whose URL has /resolve/ instead of"
                        + " /blob/");
        MESSAGE_BY_MAGIC.put(
                "\0\5\26\7",
                "it is a macOS metadata file; use the file without the leading \"._\"");
        MESSAGE_BY_MAGIC.put("PK", "it is a PyTorch model or an archive; " + CONVERT_HINT);
        for (String magic : List.of("tjgg", "fmgg", "lmgg", "algg")) {
            MESSAGE_BY_MAGIC.put(
                    magic, "it is in a format older than GGUF; use a newer file of that model");
        }
        for (String magic : List.of("\u001f\u008b", "(\u00b5/\u00fd", "\u00fd7zXZ", "7z")) {
            MESSAGE_BY_MAGIC.put(magic, "it is compressed; unpack it first");
        }
    }

    private NonGgufFile() {}

    /** Returns the end of an error message: what the file is and what to use instead. */
    static String diagnose(byte[] prefix) {
        String text = new String(prefix, ISO_8859_1);
        for (Map.Entry<String, String> entry : MESSAGE_BY_MAGIC.entrySet()) {
            if (text.startsWith(entry.getKey())) {
                return entry.getValue();
            }
        }
        if (text.startsWith("{\"", Long.BYTES)) { // the JSON header follows its 8-byte length
            return "it is a safetensors model; " + CONVERT_HINT;
        }
        if (text.chars().allMatch(c -> c == 0)) {
            return "it starts with zeros, as an incomplete download does; download it again";
        }
        boolean printable =
                text.chars().allMatch(c -> (c >= ' ' && c <= '~') || c == '\n' || c == '\r');
        return printable
                ? "it is a text file that begins with \"%s\"; "
                                .formatted(text.lines().findFirst().orElse(""))
                        + MODEL_HINT
                : "it does not begin with the letters GGUF; " + MODEL_HINT;
    }
}
