package coop.sahkar.worker.store;

import coop.sahkar.proto.TextFile;
import coop.sahkar.worker.gguf.GgufFile;
import coop.sahkar.worker.head.ChatTemplate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A chat template that whoever publishes a model gives it: by name, or in a file. */
public final class ChatTemplateOverride {
    private static final String TURNS =
            "{{ bos_token }}{% for message in messages %}"
                    + "{{ BEGIN + message['content'] | trim + END }}{% endfor %}"
                    + "{% if add_generation_prompt %}{{ ANSWER }}{% endif %}";

    private static final SortedMap<String, String> NAMED =
            new TreeMap<>(
                    Map.of(
                            "chatml",
                            ChatTemplate.DEFAULT_SOURCE,
                            "llama3",
                            turns(
                                    "'<|start_header_id|>' + message['role'] + '<|end_header_id|>\\n\\n'",
                                    "'<|eot_id|>'",
                                    "'<|start_header_id|>assistant<|end_header_id|>\\n\\n'"),
                            "gemma",
                            turns(
                                    "'<start_of_turn>' + ('model' if message['role'] == 'assistant' else 'user') + '\\n'",
                                    "'<end_of_turn>\\n'",
                                    "'<start_of_turn>model\\n'"),
                            "phi3",
                            turns(
                                    "'<|' + message['role'] + '|>\\n'",
                                    "'<|end|>\\n'",
                                    "'<|assistant|>\\n'"),
                            "zephyr",
                            turns(
                                    "'<|' + message['role'] + '|>\\n'",
                                    "eos_token + '\\n'",
                                    "'<|assistant|>\\n'")));

    private ChatTemplateOverride() {}

    private static String turns(String begin, String end, String answer) {
        return TURNS.replace("BEGIN", begin).replace("END", end).replace("ANSWER", answer);
    }

    /**
     * The template's text.
     *
     * @param given a name that is known here, a text file, a {@code tokenizer_config.json}, or a
     *     GGUF file that brings one
     * @throws StoreException in a sentence, if it is none of these
     */
    public static String read(String given) throws StoreException {
        String named = NAMED.get(given.toLowerCase(Locale.ROOT));
        Path path = Path.of(given);
        if (named != null && !Files.exists(path)) {
            return named;
        }
        if (!Files.isReadable(path) || Files.isDirectory(path)) {
            throw new StoreException(
                    "%s is neither a file with a chat template nor one of those known by name: %s"
                            .formatted(given, String.join(", ", NAMED.keySet())));
        }
        try {
            String text = inFile(path);
            if (text.isBlank()) {
                throw new StoreException(
                        "%s holds no chat template; take another file, or one of those known by name: %s"
                                .formatted(path, String.join(", ", NAMED.keySet())));
            }
            return text;
        } catch (IOException e) {
            throw new StoreException("%s cannot be read: %s".formatted(path, e.getMessage()), e);
        }
    }

    private static String inFile(Path path) throws IOException, StoreException {
        String name = path.toString().toLowerCase(Locale.ROOT);
        if (name.endsWith(".gguf")) {
            try (GgufFile file = GgufFile.open(path)) {
                return file.metadata().text("tokenizer.chat_template").orElse("");
            }
        }
        String text = TextFile.read(path);
        return name.endsWith(".json") ? inJson(path, text) : text;
    }

    /** Of several, the one for plain talk. */
    private static String inJson(Path path, String text) throws StoreException {
        try {
            JsonNode said = JsonMapper.builder().build().readTree(text).path("chat_template");
            for (JsonNode one : said) {
                if (one.path("name").asString("").equals("default")) {
                    return one.path("template").asString("");
                }
            }
            return said.asString("");
        } catch (JacksonException e) {
            throw new StoreException(path + " is no JSON; fetch it again", e);
        }
    }
}
