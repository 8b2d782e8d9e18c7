package coop.sahkar.deploy.e2e;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** A pool in containers, as seen through one of its coordinators. */
final class ContainerCoordinator extends Pool {
    private final Containers containers;
    private final String id;
    private final Http http;
    private final InferenceClient failoverClient;

    ContainerCoordinator(Path scratch, Containers containers, String id, List<String> allIds) {
        super(scratch, LOOPBACK, containers.gatewayPort(id));
        this.containers = containers;
        this.id = id;
        this.http = new Http(address());
        List<String> addresses =
                Stream.concat(Stream.of(id), allIds.stream())
                        .distinct()
                        .map(name -> LOOPBACK + ":" + containers.gatewayPort(name))
                        .toList();
        this.failoverClient = client(addresses, "");
    }

    String id() {
        return id;
    }

    Http http() {
        return http;
    }

    /** A client that uses this coordinator until it fails, and then the others. */
    @Override
    InferenceClient client() {
        return failoverClient;
    }

    @Override
    List<Coordinator> coordinators() {
        return List.of();
    }

    GroupReply group() {
        return ClusterGrpc.newBlockingStub(channel())
                .withDeadlineAfter(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                .group(GroupRequest.getDefaultInstance());
    }

    /** The value of a Prometheus series; 0 if it does not exist yet. */
    double metric(String series) throws IOException, InterruptedException {
        return http.get("/metrics")
                .body()
                .lines()
                .filter(line -> line.startsWith(series + " "))
                .mapToDouble(line -> Double.parseDouble(line.substring(series.length())))
                .sum();
    }

    @Override
    String logs() {
        return containers.logs();
    }

    @Override
    public void close() {
        failoverClient.close();
        super.close();
    }
}
