package coop.sahkar.worker.gguf;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** What people name instead of a GGUF file, told by its first bytes, and what to take for it. */
final class NonGgufFile {
    /** Bytes that are enough to tell. */
    static final int BYTES = 32;

    private static final String MODEL =
            "name a file that ends in .gguf, or a model of a hub, such as hf.co/USER/REPO:Q4_K_M";

    private static final String CONVERTED =
            "take it in GGUF: hubs have most models in that form, too, and convert_hf_to_gguf.py of"
                    + " llama.cpp makes it";

    private static final Map<String, String> KNOWN = new LinkedHashMap<>();

    static {
        KNOWN.put(
                "version https://git-lfs",
                "git lfs has left a note there in place of it; run 'git lfs pull' in that folder");
        KNOWN.put(
                "<",
                "it is a web page; fetch the file itself, whose address has /resolve/ where the page's has"
                        + " /blob/");
        KNOWN.put(
                "\0\5\26\7",
                "it is a metadata file of macOS; name the file without the leading \"._\"");
        KNOWN.put("PK", "it is a model of PyTorch, or an archive; " + CONVERTED);
        for (String magic : List.of("tjgg", "fmgg", "lmgg", "algg")) {
            KNOWN.put(magic, "it is in a format older than GGUF; take a newer file of that model");
        }
        for (String magic : List.of("\u001f\u008b", "(\u00b5/\u00fd", "\u00fd7zXZ", "7z")) {
            KNOWN.put(magic, "it is compressed; unpack it first");
        }
    }

    private NonGgufFile() {}

    /** A sentence's end. */
    static String said(byte[] start) {
        String text = new String(start, ISO_8859_1);
        for (Map.Entry<String, String> known : KNOWN.entrySet()) {
            if (text.startsWith(known.getKey())) {
                return known.getValue();
            }
        }
        if (text.startsWith("{\"", Long.BYTES)) { // behind the length of this header
            return "it is a model in safetensors; " + CONVERTED;
        }
        if (text.chars().allMatch(c -> c == 0)) {
            return "nothing is written at its beginning, as in a download that did not end; fetch it again";
        }
        boolean words =
                text.chars().allMatch(c -> (c >= ' ' && c <= '~') || c == '\n' || c == '\r');
        return words
                ? "it is a text that begins with \"%s\"; "
                                .formatted(text.lines().findFirst().orElse(""))
                        + MODEL
                : "it does not begin with the letters GGUF; " + MODEL;
    }
}
