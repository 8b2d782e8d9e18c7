package coop.sahkar.coordinator.gateway;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Paths of the API as tools ask for them: some put {@code /v1} behind a base URL that ends with it,
 * others leave it out, or put a slash at the end. Each is served at all of these.
 */
final class ApiPaths {
    private static final String VERSION = "/v1";
    private static final String OLLAMA = "/api/";

    /** What is asked for without the version. */
    private static final List<String> UNVERSIONED =
            List.of(
                    "/chat/completions",
                    "/completions",
                    "/embeddings",
                    "/messages",
                    "/models",
                    "/responses");

    /** What llama-server and vLLM serve without one. */
    private static final Set<String> LLAMA =
            Set.of(
                    "/tokenize",
                    "/detokenize",
                    "/apply-template",
                    "/completion",
                    "/embedding",
                    LlamaServerService.INFILL,
                    "/props");

    private ApiPaths() {}

    /** Where a path is served; it comes first. */
    static List<String> all(String path) {
        List<String> all = new ArrayList<>(List.of(path));
        if (isApi(path)) {
            if (path.startsWith(VERSION + "/") || path.startsWith(OLLAMA)) {
                all.add(VERSION + path);
            }
            if (path.startsWith(VERSION) && isUnversioned(path.substring(VERSION.length()))) {
                all.add(path.substring(VERSION.length()));
            }
            all.addAll(all.stream().map(one -> one + "/").toList());
        }
        return all;
    }

    /** The path that is meant by one of them. */
    static String plain(String asked) {
        String path = asked.endsWith("/") ? asked.substring(0, asked.length() - 1) : asked;
        if (path.startsWith(VERSION + VERSION + "/") || path.startsWith(VERSION + OLLAMA)) {
            path = path.substring(VERSION.length());
        }
        return isUnversioned(path) ? VERSION + path : path;
    }

    private static boolean isUnversioned(String path) {
        return UNVERSIONED.stream()
                .anyMatch(known -> path.equals(known) || path.startsWith(known + "/"));
    }

    /** Whether a path, as it is meant, belongs to the API, and not to the pages. */
    static boolean isApi(String plain) {
        return plain.startsWith(VERSION + "/")
                || plain.startsWith(OLLAMA)
                || LLAMA.contains(plain)
                || RerankService.PATHS.contains(plain);
    }
}
