package coop.sahkar.coordinator.gateway.http;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * The API's paths and their aliases. Some clients append {@code /v1} to a base URL that already
 * ends with it, others omit it or add a trailing slash. Each endpoint is served at all these
 * variants.
 */
public final class ApiPaths {
    public static final String INSTALLER = "/v1/installer";
    public static final String POOL = "/v1/pool";
    public static final String MACHINES = "/v1/pool/machines";
    public static final String EVENTS = "/v1/pool/events";
    public static final String CAPACITY = "/v1/pool/capacity";
    public static final String ABOUT = "/v1/about";
    public static final String SIGNUP = "/v1/signup";
    public static final String SIGNUP_CHECK = "/v1/signup/check";
    public static final String STATEMENTS = "/v1/statements";
    public static final String SIGNING_KEY_LOOKUP = "/v1/signing-keys/lookup";

    /** The fill-in-the-middle endpoint. */
    public static final String INFILL = "/infill";

    /** Cohere's current rerank endpoint, which truncates by default. */
    public static final String COHERE_RERANK = "/v2/rerank";

    /** The paths at which other servers offer reranking. */
    public static final List<String> RERANK =
            List.of("/rerank", "/reranking", "/v1/rerank", "/v1/reranking", COHERE_RERANK);

    private static final String VERSION = "/v1";
    private static final String OLLAMA = "/api/";

    /** Paths that are also served without {@code /v1}. */
    private static final List<String> UNVERSIONED =
            List.of(
                    "/chat/completions",
                    "/completions",
                    "/embeddings",
                    "/messages",
                    "/models",
                    "/responses");

    /** Paths that llama-server and vLLM serve without a version. */
    private static final Set<String> LLAMA_SERVER =
            Set.of(
                    "/tokenize",
                    "/detokenize",
                    "/apply-template",
                    "/completion",
                    "/embedding",
                    INFILL,
                    "/props");

    private ApiPaths() {}

    /** Returns every path at which an endpoint is served, the canonical one first. */
    public static List<String> aliases(String path) {
        List<String> paths = new ArrayList<>(List.of(path));
        if (isApi(path)) {
            if (path.startsWith(VERSION + "/") || path.startsWith(OLLAMA)) {
                paths.add(VERSION + path);
            }
            if (path.startsWith(VERSION) && isUnversioned(path.substring(VERSION.length()))) {
                paths.add(path.substring(VERSION.length()));
            }
            paths.addAll(paths.stream().map(alias -> alias + "/").toList());
        }
        return paths;
    }

    /** Maps an alias to its canonical path. */
    public static String canonical(String requested) {
        String path =
                requested.endsWith("/")
                        ? requested.substring(0, requested.length() - 1)
                        : requested;
        if (path.startsWith(VERSION + VERSION + "/") || path.startsWith(VERSION + OLLAMA)) {
            path = path.substring(VERSION.length());
        }
        return isUnversioned(path) ? VERSION + path : path;
    }

    private static boolean isUnversioned(String path) {
        return UNVERSIONED.stream()
                .anyMatch(known -> path.equals(known) || path.startsWith(known + "/"));
    }

    /** True if a canonical path belongs to the API and not to the web pages. */
    public static boolean isApi(String canonicalPath) {
        return canonicalPath.startsWith(VERSION + "/")
                || canonicalPath.startsWith(OLLAMA)
                || LLAMA_SERVER.contains(canonicalPath)
                || RERANK.contains(canonicalPath);
    }
}
