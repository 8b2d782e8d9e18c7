package coop.sahkar.coordinator.control.tunnel;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.control.DirectEndpoint;
import coop.sahkar.coordinator.control.PeerOrigin;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.proto.RelayEndpoint;
import java.net.InetAddress;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class ModelSourcesTest {
    private static final String ID = RelayEndpoint.publisherId(1);
    private static final String VIA_A = "sahkar://relay://a.example:443/" + ID;
    private static final String VIA_B = "sahkar://relay://b.example:443/" + ID;
    private static final PeerOrigin OFFICE = from("10.0.0.7");
    private static final PeerOrigin HOME = from("203.0.113.1");
    private static final PeerOrigin OTHER_HOME = from("203.0.113.2");

    private @Nullable PublisherOffer offer;
    private final Set<String> down = new HashSet<>();
    private final ModelSources sources =
            new ModelSources(
                    _ -> Optional.ofNullable(offer),
                    () -> List.of("a.example:443", "b.example:443"),
                    down::contains);

    @Test
    void loopbackIsOfferedOnlyOnTheCoordinatorsMachine() {
        ModelRecord model = offer("127.0.0.1:5000", PeerOrigin.LOCAL, AddressScope.MACHINE);
        assertThat(sources.of(model, PeerOrigin.LOCAL))
                .containsExactly("sahkar://127.0.0.1:5000", VIA_A, VIA_B);
        assertThat(sources.of(model, OFFICE)).containsExactly(VIA_A, VIA_B);
        assertThat(sources.of(model, HOME)).containsExactly(VIA_A, VIA_B);
    }

    @Test
    void aPrivateAddressIsOfferedOnlyBehindTheSameRouter() {
        ModelRecord model = offer("192.168.1.5:5000", HOME, null);
        assertThat(sources.of(model, HOME))
                .containsExactly("sahkar://192.168.1.5:5000", VIA_A, VIA_B);
        assertThat(sources.of(model, OTHER_HOME)).containsExactly(VIA_A, VIA_B);
        assertThat(sources.of(model, PeerOrigin.LOCAL)).containsExactly(VIA_A, VIA_B);
        assertThat(sources.of(offer("127.0.0.1:5000", HOME, null), HOME))
                .containsExactly(VIA_A, VIA_B);
    }

    @Test
    void aPublicAddressIsOfferedAsFarAsItWasVerified() {
        String endpoint = "203.0.113.1:5000";
        assertThat(sources.of(offer(endpoint, HOME, AddressScope.INTERNET), OTHER_HOME))
                .containsExactly("sahkar://" + endpoint, VIA_A, VIA_B);
        assertThat(sources.of(offer(endpoint, HOME, null), OTHER_HOME))
                .containsExactly(VIA_A, VIA_B);
        assertThat(sources.of(offer(endpoint, PeerOrigin.LOCAL, AddressScope.NETWORK), OTHER_HOME))
                .containsExactly(VIA_A, VIA_B);
    }

    @Test
    void withoutAnOfferRemoteWorkersGetOnlyUsableSources() {
        String exited = "sahkar://203.0.113.1:5000";
        String office = "sahkar://10.0.0.1:5000";
        String web = "https://hub.example/m.gguf";
        ModelRecord model =
                model("sahkar://127.0.0.1:5000", "http://localhost/m.gguf", exited, office, web);
        down.addAll(List.of(exited, web));
        assertThat(sources.of(model, PeerOrigin.LOCAL)).isEqualTo(model.sources());
        assertThat(sources.of(model, OFFICE)).containsExactly(office, web);
        assertThat(sources.of(model, HOME)).containsExactly(web);
    }

    @Test
    void aWebServerIsOfferedOnlyWithinItsScope() {
        String[] office = {
            "http://10.0.0.1/m.gguf", "http://u@10.0.0.1/m.gguf", "http://nas.local/m.gguf"
        };
        assertThat(sources.of(model(office), OFFICE)).containsExactly(office);
        assertThat(sources.of(model(office), HOME)).isEmpty();
    }

    @Test
    void aGuestGetsNoCredentialsOfAWebSource() {
        ModelRecord model =
                model("https://u:secret@a.example/m.gguf", "https://b.example/m.gguf?token=secret");

        assertThat(sources.of(model, HOME)).isEqualTo(model.sources());
        assertThat(sources.forGuest(model, HOME)).containsExactly("https://b.example/m.gguf");
    }

    @Test
    void aProxyIsNotASharedRouter() {
        PeerOrigin proxied = new PeerOrigin(HOME.address(), AddressScope.INTERNET, true);
        assertThat(sources.of(offer("192.168.1.5:5000", proxied, null), proxied))
                .containsExactly(VIA_A, VIA_B);
    }

    private ModelRecord offer(String endpoint, PeerOrigin origin, @Nullable AddressScope verified) {
        ModelRecord model = model("sahkar://" + endpoint);
        offer =
                new PublisherOffer(
                        ID,
                        model.id(),
                        endpoint,
                        origin,
                        verified == null ? null : new DirectEndpoint(endpoint, verified, true));
        return model;
    }

    private static ModelRecord model(String... sources) {
        return new ModelRecord(Fixtures.model("m", 2), List.of(sources), 0, 1);
    }

    private static PeerOrigin from(String literal) {
        InetAddress address = InetAddress.ofLiteral(literal);
        return new PeerOrigin(address, AddressScope.of(address), false);
    }
}
