package coop.sahkar.base;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A release archive of llama.cpp, with its pinned size and digest.
 *
 * @param platform such as {@code linux-x64}
 * @param backend cpu, vulkan, metal, cuda12 or cuda13
 * @param path the release and the file name, relative to a mirror
 */
public record LlamaArchive(
        String platform, String backend, long bytes, String sha256, String path) {
    /** The list of archives, relative to a distribution's folder. */
    public static final String LIST = "lib/llama-archives.txt";

    /** The environment variable that names a mirror, or is {@code off}. */
    public static final String MIRROR_VARIABLE = "SAHKAR_FETCH_LLAMA";

    private static final String MAKERS = "https://github.com/ggml-org/llama.cpp/releases/download";
    private static final Pattern LINE =
            Pattern.compile("([\\w-]+) (\\w+) (\\d{1,12}) ([0-9a-f]{64}) (\\w+/\\w[\\w.-]*)");

    /** Reads a distribution's list; empty if it has none. */
    public static List<LlamaArchive> list(Path distribution) throws IOException {
        Path file = distribution.resolve(LIST);
        List<LlamaArchive> archives = new ArrayList<>();
        for (String line : Files.exists(file) ? Files.readAllLines(file) : List.<String>of()) {
            Matcher fields = LINE.matcher(line.strip());
            if (fields.matches()) {
                archives.add(
                        new LlamaArchive(
                                fields.group(1),
                                fields.group(2),
                                Long.parseLong(fields.group(3)),
                                fields.group(4),
                                fields.group(5)));
            } else if (!line.isBlank() && !line.startsWith("#")) {
                throw new IOException("%s has a malformed line: %s".formatted(file, line));
            }
        }
        return archives;
    }

    /**
     * Returns the base URL of the archives; empty if downloads are switched off.
     *
     * @param setting a mirror, {@code off}, or empty for llama.cpp's makers
     */
    public static Optional<String> mirror(String setting) {
        String url = setting.strip().replaceFirst("/+$", "");
        return url.equalsIgnoreCase("off")
                ? Optional.empty()
                : Optional.of(url.isEmpty() ? MAKERS : url);
    }

    /** The last part of the path. */
    public String fileName() {
        return path.substring(path.indexOf('/') + 1);
    }
}
