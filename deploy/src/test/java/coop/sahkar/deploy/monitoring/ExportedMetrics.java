package coop.sahkar.deploy.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;

/** The metrics that coordinators and a worker export to Prometheus after serving one request. */
final class ExportedMetrics {
    private static final Path MODEL = Path.of("src/main/models/sahkar-tiny/sahkar-tiny-Q8_0.gguf");
    private static final GatewayOptions GATEWAY_OPTIONS =
            GatewayOptions.defaults().withAddress("127.0.0.1", 0);
    private static final Pattern SAMPLE =
            Pattern.compile("(?m)^([A-Za-z_:][\\w:]*)(\\{.*})? \\S+$");
    private static final Pattern LABEL = Pattern.compile("(\\w+)=\"(?:[^\"\\\\]|\\\\.)*\"");

    private final Map<String, Set<String>> labels = new TreeMap<>();

    /** Briefly runs coordinators and a worker in this process and scrapes them. */
    static ExportedMetrics of(Path scratch) throws Exception {
        ExportedMetrics exported = new ExportedMetrics();
        exported.scrapePool(scratch);
        exported.scrapeTlsCoordinator(scratch.resolve("c2"));
        return exported;
    }

    /** Labels of each metric, by its name. */
    Map<String, Set<String>> labels() {
        return labels;
    }

    private void scrapePool(Path scratch) throws Exception {
        CoordinatorOptions options = CoordinatorOptions.single("c1", scratch.resolve("c1"));
        try (Coordinator coordinator = Coordinator.start(options, TestDefaults.TIME);
                Gateway gateway = Gateway.start(coordinator, GATEWAY_OPTIONS)) {
            String address = "127.0.0.1:" + gateway.port();
            coordinator.announce(address);
            try (WorkerNode worker =
                            WorkerNode.start(
                                    workerOptions(scratch.resolve("w1"), address),
                                    WorkerListener.NONE,
                                    TestDefaults.TIME);
                    InferenceClient client = InferenceClient.connect(address)) {
                runCompletion(client, address);
                HttpClient http =
                        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
                scrape(http, URI.create(gateway.url() + "/metrics"));
                scrape(http, worker.metricsUrl().orElseThrow());
            }
        }
    }

    private static WorkerOptions workerOptions(Path data, String coordinator) {
        return WorkerOptions.builder(data, List.of(coordinator), new Machine(1000, 1000, 1))
                .name("w1")
                .memoryBytes(400_000_000)
                .diskBytes(100_000_000)
                .threads(1)
                .decodeBytesPerSecond(1_000_000_000)
                .metrics(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                .build();
    }

    private static void runCompletion(InferenceClient client, String address) throws Exception {
        PublishOptions options = PublishOptions.local(List.of(address), TestDefaults.TIME);
        try (Publication publication = Publisher.publish(MODEL, options, ProgressListener.NONE)) {
            await().until(() -> client.models().stream().anyMatch(ModelInfo::ready));
            client.complete(InferenceRequest.ask(publication.modelId(), "What is a worker?"));
        }
    }

    /** A coordinator with TLS also exports the expiry of its certificate. */
    private void scrapeTlsCoordinator(Path data) throws Exception {
        CaBootstrap.create(
                data, "forest", "c2", List.of("127.0.0.1"), TestDefaults.TIME.unixMillis());
        try (Coordinator coordinator =
                        Coordinator.start(
                                CoordinatorOptions.single("c2", data), TestDefaults.TIME);
                Gateway gateway = Gateway.start(coordinator, GATEWAY_OPTIONS)) {
            TrustManager trust =
                    coordinator.transport().tls().orElseThrow().trust(PeerRule.COORDINATOR);
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {trust}, null);
            HttpClient http = HttpClient.newBuilder().sslContext(context).build();
            scrape(http, URI.create(gateway.url() + "/metrics"));
        }
    }

    private void scrape(HttpClient http, URI url) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(url).timeout(TestDefaults.HANG).build();
        HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
        assertThat(response.statusCode()).isEqualTo(200);
        Matcher sample = SAMPLE.matcher(response.body());
        while (sample.find()) {
            Set<String> names = labels.computeIfAbsent(sample.group(1), _ -> new TreeSet<>());
            if (sample.group(2) != null) {
                LABEL.matcher(sample.group(2))
                        .results()
                        .forEach(label -> names.add(label.group(1)));
            }
        }
    }
}
