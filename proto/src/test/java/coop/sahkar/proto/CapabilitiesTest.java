package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.FieldDescriptor;
import coop.sahkar.proto.v1.WorkerHello;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class CapabilitiesTest {
    /** The flags that released workers send, and that released coordinators read. */
    private static final List<String> FLAGS =
            List.of(
                    "several_stages",
                    "extended_sampling",
                    "flash_attention",
                    "growing_reservations",
                    "encoders",
                    "v09_models",
                    "image_rows",
                    "image_encoder");

    @Test
    void eachReleasedFlagIsReadAndWrittenAsItsCapability() {
        for (String name : FLAGS) {
            FieldDescriptor flag = WorkerHello.getDescriptor().findFieldByName(name);
            WorkerHello released = WorkerHello.newBuilder().setField(flag, true).build();

            Set<Capability> read = Capabilities.announcedBy(released);

            assertThat(read).extracting(Capability::wireName).containsExactly(name);
            assertThat(Capabilities.announce(WorkerHello.newBuilder(), read).build())
                    .isEqualTo(released.toBuilder().addCapabilities(name).build());
        }
    }

    @Test
    void aNameNeedsNoFlagAndUnknownNamesAreIgnored() {
        WorkerHello hello =
                WorkerHello.newBuilder()
                        .addCapabilities("future")
                        .addCapabilities("encoders")
                        .build();
        assertThat(Capabilities.announcedBy(hello)).containsExactly(Capability.ENCODERS);
    }

    @Test
    void aListOfArchitecturesOverridesTheReleasedFlag() {
        WorkerHello.Builder hello = WorkerHello.newBuilder();
        assertThat(Capabilities.architectures(hello.build())).isEmpty();
        assertThat(Capabilities.architectures(hello.setV09Models(true).build()))
                .hasSize(12)
                .contains("qwen2vl", "kimi-k3");
        assertThat(Capabilities.architectures(hello.addArchitectures("future").build()))
                .containsExactly("future");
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

    @Test
    void aTicketNamesOnlyTheCapabilitiesThatHaveNoFlag() {
        Set<Capability> required =
                Set.of(Capability.EXTENDED_SAMPLING, Capability.IMAGE_ROWS, Capability.ENCODERS);

        var wire = Capabilities.require(coop.sahkar.proto.v1.Ticket.newBuilder(), required).build();

        assertThat(wire.getExtendedSampling()).isTrue();
        assertThat(wire.getImages()).isTrue();
        assertThat(wire.getRequiredCapabilitiesList()).containsExactly("encoders");
        assertThat(Capabilities.requiredBy(wire)).isEqualTo(required);
    }
}
