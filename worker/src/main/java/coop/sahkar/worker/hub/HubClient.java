package coop.sahkar.worker.hub;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.web.RetryAfter;
import coop.sahkar.worker.web.WebClient;
import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The hub's public API, as far as finding a model's files takes it. */
public final class HubClient {
    private static final int TRIES = 5;
    private static final int FIRST_PAUSE_MILLIS = 500;
    private static final Duration ANSWER_TIME = Duration.ofSeconds(60);

    /** For names to take instead of a wrong one, which is told without them if need be. */
    private static final Duration HINT_TIME = Duration.ofSeconds(15);

    private static final int OTHERS = 3;
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final Pattern SHA256 = Pattern.compile("[0-9a-f]{64}");

    private final Time time;
    private final WebClient web;

    /** A hub client on the system clock. */
    public HubClient(WebClient web) {
        this(web, Time.system());
    }

    public HubClient(WebClient web, Time time) {
        this.time = time;
        this.web = web;
    }

    /**
     * Finds a model's files.
     *
     * @throws HubException if there are none; it says what there is
     */
    public HubModel find(HubName name) throws IOException, InterruptedException {
        JsonNode found =
                ask(
                        name,
                        "/api/models/%s/revision/%s?blobs=true"
                                .formatted(name.repository(), encoded(name.revision())));
        ModelSelector choices = new ModelSelector(name, files(found));
        if (choices.none()) {
            throw new HubException(noGguf(name));
        }
        List<HubFile> files = choices.chosen().files();
        Optional<HubFile> unmeasured = files.stream().filter(file -> file.bytes() < 1).findFirst();
        if (unmeasured.isPresent()) {
            throw new HubException(
                    "%s does not say how long %s is, as the hub does; take another mirror"
                            .formatted(web.hub().address(), unmeasured.get().path()));
        }
        String commit = found.path("sha").asString(name.revision());
        String repository = found.path("id").asString(name.repository());
        List<URI> addresses = new ArrayList<>();
        for (HubFile file : files) {
            addresses.add(
                    at(
                            "/%s/resolve/%s/%s"
                                    .formatted(
                                            repository,
                                            encoded(commit),
                                            encodedPath(file.path()))));
        }
        String gated = found.path("gated").asString("false");
        boolean restricted = !gated.equals("false") || found.path("private").asBoolean(false);
        return new HubModel(repository, licence(found), restricted, files, addresses);
    }

    private static List<HubFile> files(JsonNode found) {
        List<HubFile> files = new ArrayList<>();
        for (JsonNode file : found.path("siblings")) {
            JsonNode large = file.path("lfs");
            String digest = large.path("sha256").asString(large.path("oid").asString(""));
            files.add(
                    new HubFile(
                            file.path("rfilename").asString(""),
                            file.path("size").asLong(large.path("size").asLong(0)),
                            SHA256.matcher(digest).matches() ? digest : ""));
        }
        return files;
    }

    private static String licence(JsonNode found) {
        JsonNode card = found.path("cardData");
        String said = card.path("license_name").asString(card.path("license").asString(""));
        if (!said.isEmpty()) {
            return said;
        }
        for (JsonNode tag : found.path("tags")) {
            String text = tag.asString("");
            if (text.startsWith("license:")) {
                return text.substring("license:".length());
            }
        }
        return "";
    }

    /** Names repositories with GGUF files of the same model, if the hub knows some. */
    private String noGguf(HubName name) throws InterruptedException {
        String others = others("filter=" + encoded("base_model:quantized:" + name.repository()));
        return "hf.co/%s has no GGUF file, which is what pools serve; %s"
                .formatted(
                        name.repository(),
                        others.isEmpty()
                                ? "look at its page for quantized versions, or convert it with llama.cpp"
                                : "take " + others);
    }

    /**
     * Repositories with GGUF files whose names have a word in them, those first that are fetched
     * most.
     *
     * @return as a person may type them, with "or" between; empty if the hub names none now
     */
    public String similar(String word) throws InterruptedException {
        return others("search=" + encoded(word));
    }

    private String others(String which) throws InterruptedException {
        List<String> others = new ArrayList<>();
        try {
            URI found =
                    at(
                            "/api/models?filter=gguf&%s&sort=downloads&limit=%d"
                                    .formatted(which, OTHERS));
            HttpResponse<String> answer = follow(found, HINT_TIME);
            for (JsonNode other : JSON.readTree(answer.body())) {
                String id = other.path("id").asString("");
                if (!id.isEmpty()) {
                    others.add("hf.co/" + id);
                }
            }
        } catch (IOException | JacksonException e) {
            others.clear(); // what they are named for is said without them
        }
        return String.join(" or ", others);
    }

    private JsonNode ask(HubName name, String path) throws IOException, InterruptedException {
        HttpResponse<String> answer = get(at(path));
        if (answer.statusCode() != 200) {
            throw new HubException(refusal(name, answer));
        }
        try {
            return JSON.readTree(answer.body());
        } catch (JacksonException e) {
            throw new HubException(
                    "%s does not answer as a model hub; is HF_ENDPOINT right?"
                            .formatted(web.hub().address()),
                    e);
        }
    }

    private URI at(String path) {
        return URI.create(web.hub().address() + path);
    }

    private HttpResponse<String> get(URI address) throws IOException, InterruptedException {
        for (int i = 1; ; i++) {
            long pause = (long) FIRST_PAUSE_MILLIS << i;
            try {
                HttpResponse<String> answer = follow(address, ANSWER_TIME);
                boolean passing = answer.statusCode() == 429 || answer.statusCode() >= 500;
                if (!passing || i == TRIES) {
                    return answer;
                }
                pause = Math.max(pause, RetryAfter.asked(answer.headers(), time.now()).toMillis());
            } catch (IOException e) {
                if (i == TRIES) {
                    throw new HubException(
                            "%s cannot be reached: %s; try again later, or name a mirror by HF_ENDPOINT"
                                    .formatted(
                                            web.hub().address(),
                                            e.getMessage() == null ? e.toString() : e.getMessage()),
                            e);
                }
            }
            time.sleep(pause, TimeUnit.MILLISECONDS);
        }
    }

    private HttpResponse<String> follow(URI address, Duration timeout)
            throws IOException, InterruptedException {
        URI at = address;
        for (int i = 0; i <= WebClient.MAX_REDIRECTS; i++) {
            HttpResponse<String> answer =
                    web.client()
                            .send(
                                    web.request(at)
                                            .timeout(timeout.multipliedBy(time.timeoutFactor()))
                                            .build(),
                                    HttpResponse.BodyHandlers.ofString());
            Optional<URI> next = WebClient.redirect(at, answer.statusCode(), answer.headers());
            if (next.isEmpty()) {
                return answer;
            }
            at = next.get();
        }
        throw new HubException(
                address + " redirects in circles; name another mirror by HF_ENDPOINT");
    }

    private String refusal(HubName name, HttpResponse<String> answer) throws InterruptedException {
        String code = answer.headers().firstValue("X-Error-Code").orElse("");
        int status = answer.statusCode();
        if (code.equals("RevisionNotFound")) {
            return "hf.co/%s has no revision %s; name it without one for the newest"
                    .formatted(name.repository(), name.revision());
        }
        if (code.equals("GatedRepo")) {
            return restricted(name.repository());
        }
        if (status == 401 || status == 403 || status == 404) {
            String others = similar(name.repository().replaceFirst(".*/", ""));
            return "there is no hf.co/%s that can be seen %s; %s, or name the token of an account that sees it by HF_TOKEN"
                    .formatted(
                            name.repository(),
                            web.hub().token().isEmpty() ? "without an account" : "with HF_TOKEN",
                            others.isEmpty() ? "check the name" : "take " + others);
        }
        return "%s answered with HTTP status %d; try again later"
                .formatted(web.hub().address(), status);
    }

    /** What to do about a model that only some accounts may fetch. */
    public String restricted(String repository) {
        return "hf.co/%s is given only to those who accepted its terms: do so at %s/%s, and name your account's token by HF_TOKEN"
                .formatted(repository, web.hub().address(), repository);
    }

    private static String encodedPath(String path) {
        List<String> parts = new ArrayList<>();
        for (String part : path.split("/", -1)) {
            parts.add(encoded(part));
        }
        return String.join("/", parts);
    }

    private static String encoded(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
    }
}
