package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Replays a transcript of administrative requests and commands, and expects the same replies and
 * output, including the order of fields and which ones are null or absent. Programs depend on
 * those. The transcript's header explains its syntax.
 */
@SystemStage
class PinnedRepliesIT {
    private static final Path PINNED = Path.of("src/test/replies/transcript.txt");
    private static final Path ACTUAL = Path.of("target/transcript.txt");
    private static final Pattern STEP = Pattern.compile("> (\\w+): (\\S+) ?(.*)");
    private static final Pattern POINTER = Pattern.compile("\\$\\((/[^)]+)\\)");
    private static final Pattern UNIX_SECONDS = Pattern.compile("(?<=\":)\\d{10}(?=[,}])");

    /** What differs between runs, as pairs of a regex and its replacement. */
    private static final String[][] MASKS = {
        {
            "\"(ca_certificate|signature|root_hash|key_id|entry|record_entry|sh|powershell|version"
                    + "|maven_version|software|activity|token|pool|pool_id)\":\"([^\"\\\\]++|\\\\.)++\"",
            "\"$1\":\"…\""
        },
        {"\"(qr|platforms|tokens|online_seconds)\":\\[[^]]+]", "\"$1\":[…]"},
        {
            "\"(\\w+_micros|\\w+_index|index|start|end|size|bytes|generation|active_at|at|availability"
                    + "|tokens_today|\\w+_this_minute|turns|priority|batch)\":-?[\\d.]+",
            "\"$1\":0"
        },
        {"https://127\\.0\\.0\\.1:\\d+/(invite|account)#[\\w.-]+", "LINK"},
        {"127\\.0\\.0\\.1:\\d+", "ADDRESS"},
        {"(sk-sahkar|sahkar-guest|chatcmpl)-[\\w-]+", "$1-…"},
        {"\\b(inv|key|acct|blk|net)-[0-9a-f]{6,}\\b", "$1-…"},
        {"\\b(w|p)-[0-9a-z]{6,8}\\b", "$1-…"},
        {"(\"postings\":\\[\\{[^}]+})[^]]*", "$1"},
        {"\":\"[^\"]{100,}+\"", "\":\"…\""},
        {"\\b[0-9a-f]{16,}\\b", "HEX"},
        {"\\d{4}-\\d\\d-\\d\\d[ T]\\d\\d:\\d\\d(:\\d\\d)?( UTC|Z)?", "TIME"},
        {"Command line( on [^\",]+)?", "DEVICE"},
        {" {2,}", "  "}
    };

    @TempDir private Path scratch = Path.of("");
    private final ResourceScope resources = new ResourceScope();
    private final List<JsonNode> replies = new ArrayList<>();
    private String baseUrl = "";

    @AfterEach
    void stop() {
        resources.close();
    }

    @Test
    void repliesAndOutputAreUnchanged() throws Exception {
        List<String> actual = replay(new Distribution(scratch));

        Files.write(ACTUAL, actual);
        assertThat(actual)
                .as("the transcript; this run's is in " + ACTUAL)
                .isEqualTo(Files.readAllLines(PINNED));
    }

    /** Fails if a reply's record requires a field that the baseline does not send. */
    @Test
    void theCommandsReadTheRepliesOfTheBaseline() throws Exception {
        Path released = ConfiguredPath.releasedOrSkip("the commands with a pool of the baseline");

        assertThat(replay(new Distribution(scratch).of(released)))
                .noneMatch(line -> line.startsWith("  exit "));
    }

    /**
     * Returns the transcript of a pool whose nodes run this build; the commands are the current
     * ones.
     */
    private List<String> replay(Distribution nodes) throws Exception {
        InvitationLink link = foundPool(nodes);
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(
                null,
                new TrustManager[] {
                    InvitationLink.trustManager(link.pin(), System::currentTimeMillis)
                },
                null);

        List<String> actual = new ArrayList<>();
        try (HttpClient http = HttpClient.newBuilder().sslContext(tls).build()) {
            for (String line : Files.readAllLines(PINNED)) {
                Matcher step = STEP.matcher(line);
                if (step.matches()) {
                    actual.add(line);
                    mask(run(nodes, http, step.group(1), step.group(2), fill(step.group(3))))
                            .lines()
                            .forEach(output -> actual.add(("  " + output).stripTrailing()));
                } else if (line.startsWith("#")) {
                    actual.add(line);
                }
            }
        }
        return actual;
    }

    private InvitationLink foundPool(Distribution nodes) throws IOException {
        String address = resources.add(new ReservedPort()).address();
        Node coordinator =
                start(
                        nodes,
                        "host",
                        "coordinator init --public %s --listen %<s --raft-listen 127.0.0.1:0"
                                        .formatted(address)
                                + " --open --no-acme --id alpha");
        PublicPool.awaitOutput(coordinator, "sahkar doctor");
        InvitationLink link =
                InvitationLink.parse(
                        PublicPool.find("https://\\S+/invite#\\S+", coordinator.output()));
        baseUrl = link.baseUrl();
        Pool.succeeded(command("bela", "join " + link.text() + " --name bela"));
        return link;
    }

    private String run(Distribution nodes, HttpClient http, String person, String verb, String rest)
            throws Exception {
        switch (verb) {
            case "start" -> start(nodes, person, rest);
            case "await" -> {
                String[] pathAndText = rest.split(" ", 2);
                await(rest)
                        .until(() ->
                                send(http, person, "GET", pathAndText[0])
                                        .body()
                                        .contains(pathAndText[1]));
            }
            case "prepare" -> Pool.succeeded(command(person, rest));
            case "sahkar" -> {
                InProcessCli.Run run = command(person, rest);
                return run.exitCode() != 0
                        ? "exit %d: %s".formatted(run.exitCode(), run.err())
                        : rest.contains("--json") ? remember(run.out()).toString() : run.out();
            }
            default -> {
                HttpResponse<String> response = send(http, person, verb, rest);
                remember(response.body());
                return rest.startsWith("/v1/chat/")
                        ? Integer.toString(response.statusCode())
                        : response.statusCode() + " " + response.body();
            }
        }
        return "";
    }

    private JsonNode remember(String json) {
        replies.add(JsonMapper.shared().readTree(json));
        return replies.getLast();
    }

    private String fill(String text) {
        return POINTER.matcher(text.replace("MODEL", Distribution.bundledModel().toString()))
                .replaceAll(pointer ->
                        replies.reversed().stream()
                                .map(reply -> reply.at(pointer.group(1)))
                                .filter(JsonNode::isValueNode)
                                .findFirst()
                                .orElseThrow()
                                .asString());
    }

    private static String mask(String output) {
        String masked = output;
        for (String[] mask : MASKS) {
            masked = masked.replaceAll(mask[0], mask[1]);
        }
        long now = Instant.now().getEpochSecond();
        return UNIX_SECONDS
                .matcher(masked)
                .replaceAll(time ->
                        "NOW%+dh"
                                .formatted(
                                        Math.round((Long.parseLong(time.group()) - now) / 3600.0)));
    }

    private HttpResponse<String> send(HttpClient http, String person, String method, String target)
            throws IOException, InterruptedException {
        String[] pathAndBody = target.split(" ", 2);
        HttpRequest.Builder request =
                HttpRequest.newBuilder(URI.create(baseUrl + pathAndBody[0]))
                        .timeout(TestDefaults.HANG)
                        .header("content-type", "application/json")
                        .method(
                                method,
                                pathAndBody.length == 1
                                        ? BodyPublishers.noBody()
                                        : BodyPublishers.ofString(pathAndBody[1]));
        SavedAccount.load(scratch.resolve(person).resolve(SavedAccount.FOLDER))
                .ifPresent(account -> request.header("authorization", "Bearer " + account.key()));
        return http.send(request.build(), BodyHandlers.ofString());
    }

    private Node start(Distribution nodes, String person, String command) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(command.split(" ", -1)));
        arguments.add("--data=" + scratch.resolve(person));
        return resources.add(Node.start(nodes.command(arguments), person, scratch));
    }

    private InProcessCli.Run command(String person, String line) {
        return InProcessCli.run(
                Map.of(
                        "HOME",
                        scratch.toString(),
                        "SAHKAR_DATA",
                        scratch.resolve(person).toString()),
                line.split(" ", -1));
    }
}
