package coop.sahkar.coordinator.gateway.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import java.net.http.HttpRequest;
import java.util.List;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/** What visitors and members see of a pool. */
class PoolRoutesTest {
    private static final String[] PAGES = {"/v1/pool", "/v1/pool/machines", "/status"};

    @Test
    void visitorsSeeLabelsAndKeyHoldersSeeNames() {
        try (GatewayFixture fixture = withVisibility(PageVisibility.POOL)) {
            for (String page : PAGES) {
                assertThat(fixture.caller.get(page).body())
                        .as(page)
                        .doesNotContain(ScriptedPool.DONOR, "10.0.0.7");
            }
            JsonNode machines = fixture.caller.get("/v1/pool/machines").json();
            assertThat(machines.get("total").intValue()).isEqualTo(1);
            String label = machines.at("/data/0/machine").stringValue();
            assertThat(label).matches("[0-9a-f]{8}");
            assertThat(fixture.caller.get("/status").body()).as("the same label").contains(label);
            assertThat(getWithKey(fixture, "/v1/pool/machines").body())
                    .contains(ScriptedPool.DONOR);
            assertThat(getWithKey(fixture, "/status").body())
                    .contains(ScriptedPool.DONOR, "10.0.0.7");
        }
    }

    @Test
    void anOperatorMayShowVisitorsMoreOrNothing() {
        try (GatewayFixture fixture = withVisibility(PageVisibility.NAMES)) {
            assertThat(fixture.caller.get("/v1/pool/machines").body())
                    .contains(ScriptedPool.DONOR)
                    .doesNotContain("10.0.0.7");
        }
        try (GatewayFixture fixture = withVisibility(PageVisibility.NOTHING)) {
            for (String page : new String[] {"/v1/pool", "/v1/pool/machines", "/v1/pool/events"}) {
                assertThat(fixture.caller.get(page).status()).as(page).isEqualTo(401);
            }
            assertThat(getWithKey(fixture, "/v1/pool").status()).isEqualTo(200);
        }
    }

    @Test
    void eventStreamSendsTheStatusAndItsChanges() {
        try (GatewayFixture fixture = withVisibility(PageVisibility.POOL)) {
            HttpRequest request = fixture.caller.request("/v1/pool/events").build();
            try (Caller.Streaming events = fixture.caller.stream(request)) {
                await().until(() -> snapshots(events).size() == 1);
                assertThat(snapshots(events).getFirst().get("led").booleanValue()).isTrue();
                fixture.pool.ready = false;
                fixture.advanceUntil(PoolMonitor.POLL_MILLIS, () -> snapshots(events).size() > 1);
                assertThat(snapshots(events).get(1).get("led").booleanValue()).isFalse();
            }
        }
    }

    @Test
    void aPageOfMachinesIsBounded() {
        try (GatewayFixture fixture = withVisibility(PageVisibility.POOL)) {
            for (String query : new String[] {"count=201", "count=-1", "first=-1", "first=x"}) {
                assertThat(fixture.caller.get("/v1/pool/machines?" + query).status())
                        .as(query)
                        .isEqualTo(400);
            }
            JsonNode pastEnd = fixture.caller.get("/v1/pool/machines?first=7").json();
            assertThat(pastEnd.get("data")).isEmpty();
        }
    }

    private static List<JsonNode> snapshots(Caller.Streaming events) {
        return events.lines().stream()
                .filter(line -> line.startsWith("data: "))
                .map(line -> Caller.JSON.readTree(line.substring("data: ".length())))
                .toList();
    }

    private static Caller.Reply getWithKey(GatewayFixture fixture, String path) {
        return fixture.caller.send(
                fixture.caller
                        .request(path)
                        .header("authorization", "Bearer " + ScriptedPool.HOST_KEY)
                        .build());
    }

    private static GatewayFixture withVisibility(PageVisibility visitors) {
        return new GatewayFixture(GatewayFixture.OPTIONS.withVisitorVisibility(visitors));
    }
}
