package coop.sahkar.coordinator.gateway.core;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tools.jackson.databind.JsonNode;

/** Tests what clients see before and after a model is withdrawn. */
class SunsetTest {
    private static final Instant SUNSET = Instant.parse("2126-02-03T04:05:06.789Z");

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    @Test
    void responsesAndPagesAnnounceTheWithdrawal() {
        fixture.head("w1", ScriptedHead.replying("Hello", " there"));
        assertThat(fixture.caller.chat(GatewayFixture.chat("")).header("sunset")).isEmpty();
        assertThat(model().get("withdrawn_at").isNull()).isTrue();

        fixture.pool.sunsetAtMillis = SUNSET.toEpochMilli();
        for (String more : new String[] {"", ",\"stream\":true", ",\"n\":2"}) {
            assertThat(fixture.caller.chat(GatewayFixture.chat(more)).header("sunset"))
                    .as(more)
                    .isEqualTo("Sun, 03 Feb 2126 04:05:06 GMT");
        }
        assertThat(model().get("withdrawn_at").asLong()).isEqualTo(SUNSET.getEpochSecond());
        JsonNode announced = fixture.caller.get("/v1/policy").json().at("/withdrawal/announced/0");
        assertThat(announced.get("model").stringValue()).isEqualTo(ScriptedPool.MODEL);
        assertThat(announced.get("withdrawn_at").asLong()).isEqualTo(SUNSET.getEpochSecond());
    }

    @Test
    void aWithdrawnModelIsNotListed() {
        fixture.pool.sunsetAtMillis = fixture.time.unixMillis() + 1;
        assertThat(fixture.caller.get("/v1/models").json().get("data")).hasSize(1);
        assertThat(fixture.caller.get("/api/tags").json().get("models")).hasSize(1);
        fixture.jump(1);
        assertThat(fixture.caller.get("/v1/models").json().get("data").isEmpty()).isTrue();
        assertThat(fixture.caller.get("/v1/models/" + ScriptedPool.NAME).status()).isEqualTo(404);
        assertThat(fixture.caller.get("/api/tags").json().get("models").isEmpty()).isTrue();
    }

    private JsonNode model() {
        return fixture.caller.get("/v1/models").json().at("/data/0");
    }
}
