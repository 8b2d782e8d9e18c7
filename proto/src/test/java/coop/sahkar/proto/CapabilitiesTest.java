package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.WorkerHello;
import java.util.Set;
import org.junit.jupiter.api.Test;

class CapabilitiesTest {

    @Test
    void unknownNamesAreIgnored() {
        WorkerHello hello =
                WorkerHello.newBuilder()
                        .addCapabilities("future")
                        .addCapabilities("encoders")
                        .build();
        assertThat(Capabilities.announcedBy(hello)).containsExactly(Capability.ENCODERS);
    }

    @Test
    void architecturesAreBounded() {
        String tooLong = "a".repeat(Limits.MAX_MODEL_NAME + 1);
        WorkerHello.Builder hello = WorkerHello.newBuilder().addArchitectures(tooLong);
        for (int i = 0; i <= Limits.MAX_ARCHITECTURES; i++) {
            hello.addArchitectures("a" + i);
        }
        assertThat(Capabilities.architectures(hello.build()))
                .hasSize(Limits.MAX_ARCHITECTURES)
                .doesNotContain(tooLong);
    }

    /** Such a fallback belongs at the entrance, in {@link Capabilities#checkBaseline}. */
    @Test
    void nothingCanDependOnACapabilityOfTheBaseline() {
        assertThat(Capabilities.named(Capabilities.BASELINE)).isEmpty();
    }

    @Test
    void aHelloNamesWhatACoordinatorOfTheBaselineLooksFor() {
        WorkerHello hello =
                Capabilities.announce(WorkerHello.newBuilder(), Set.of(Capability.ENCODERS))
                        .build();

        assertThat(hello.getCapabilitiesList())
                .containsExactlyInAnyOrder(
                        "encoders",
                        "extended_limits",
                        "extended_sampling",
                        "growing_reservations",
                        "layer_checks",
                        "lazy_tables",
                        "prefetch",
                        "reasoning_budget",
                        "reasoning_phase",
                        "several_stages");
        assertThat(Capabilities.checkBaseline(hello, "worker w")).isEmpty();
    }

    @Test
    void aTicketNamesWhatAHeadOfTheBaselineLooksFor() {
        Set<Capability> required = Set.of(Capability.IMAGE_ROWS, Capability.ENCODERS);

        var wire = Capabilities.require(coop.sahkar.proto.v1.Ticket.newBuilder(), required).build();

        assertThat(wire.getExtendedSampling()).isTrue();
        assertThat(wire.getImages()).isTrue();
        assertThat(wire.getRequiredCapabilitiesList())
                .containsExactly(
                        "extended_limits", "reasoning_budget", "reasoning_phase", "encoders");
        assertThat(Capabilities.requiredBy(wire)).isEqualTo(required);
    }
}
