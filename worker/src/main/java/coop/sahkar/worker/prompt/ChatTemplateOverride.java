package coop.sahkar.worker.prompt;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.TextFile;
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

/** Loads a chat template that the publisher of a model specifies by name or as a file. */
public final class ChatTemplateOverride {
    private static final String SKELETON =
            "{{ bos_token }}{% for message in messages %}"
                    + "{{ BEGIN + message['content'] | trim + END }}{% endfor %}"
                    + "{% if add_generation_prompt %}{{ ANSWER }}{% endif %}";

    private static final SortedMap<String, String> BUILT_IN =
            new TreeMap<>(
                    Map.of(
                            "chatml",
                            ChatTemplate.DEFAULT_SOURCE,
                            "llama3",
                            buildTemplate(
                                    "'<|start_header_id|>' + message['role'] + '<|end_header_id|>\\n\\n'",
                                    "'<|eot_id|>'",
                                    "'<|start_header_id|>assistant<|end_header_id|>\\n\\n'"),
                            "gemma",
                            buildTemplate(
                                    "'<start_of_turn>' + ('model' if message['role'] == 'assistant' else 'user') + '\\n'",
                                    "'<end_of_turn>\\n'",
                                    "'<start_of_turn>model\\n'"),
                            "phi3",
                            buildTemplate(
                                    "'<|' + message['role'] + '|>\\n'",
                                    "'<|end|>\\n'",
                                    "'<|assistant|>\\n'"),
                            "zephyr",
                            buildTemplate(
                                    "'<|' + message['role'] + '|>\\n'",
                                    "eos_token + '\\n'",
                                    "'<|assistant|>\\n'")));

    private ChatTemplateOverride() {}

    private static String buildTemplate(String begin, String end, String generationPrompt) {
        return SKELETON.replace("BEGIN", begin)
                .replace("END", end)
                .replace("ANSWER", generationPrompt);
    }

    /**
     * Returns the template source.
     *
     * @param nameOrPath a built-in template name, a text file, a {@code tokenizer_config.json}, or
     *     a GGUF file that contains a template
     * @throws StoreException with a user-facing message, if it is none of these
     */
    public static String read(String nameOrPath) throws StoreException {
        String builtIn = BUILT_IN.get(nameOrPath.toLowerCase(Locale.ROOT));
        Path path = Path.of(nameOrPath);
        if (builtIn != null && !Files.exists(path)) {
            return builtIn;
        }
        if (!Files.isReadable(path) || Files.isDirectory(path)) {
            throw new StoreException(
                    "%s is neither a chat template file nor one of the built-in templates: %s"
                            .formatted(nameOrPath, String.join(", ", BUILT_IN.keySet())));
        }
        try {
            String text = readFile(path);
            if (text.isBlank()) {
                throw new StoreException(
                        "%s contains no chat template; use another file or one of the built-in templates: %s"
                                .formatted(path, String.join(", ", BUILT_IN.keySet())));
            }
            return text;
        } catch (IOException e) {
            throw new StoreException("%s cannot be read: %s".formatted(path, e.getMessage()), e);
        }
    }

    private static String readFile(Path path) throws IOException, StoreException {
        String name = path.toString().toLowerCase(Locale.ROOT);
        if (name.endsWith(".gguf")) {
            try (GgufFile file = GgufFile.open(path)) {
                return file.metadata().text("tokenizer.chat_template").orElse("");
            }
        }
        String text = TextFile.read(path);
        return name.endsWith(".json") ? readJson(path, text) : text;
    }

    /**
     * Extracts the template from a tokenizer config. If there are several, uses the default one.
     */
    private static String readJson(Path path, String text) throws StoreException {
        try {
            JsonNode templates = JsonMapper.builder().build().readTree(text).path("chat_template");
            for (JsonNode entry : templates) {
                if (entry.path("name").asString("").equals("default")) {
                    return entry.path("template").asString("");
                }
            }
            return templates.asString("");
        } catch (JacksonException e) {
            throw new StoreException(path + " is not valid JSON; download it again", e);
        }
    }
}
