package coop.sahkar.coordinator.gateway.page;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.accounts.Viewer;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class AddressRedactorTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "192.0.2.7",
                "192.0.2.7:7400",
                "/192.0.2.7:7400",
                "attic.example.org/192.0.2.7:7400",
                "attic.example.org/<unresolved>:7400",
                "attic.example.org:7400",
                "4b.example.org:7400",
                "attic:7400",
                "[2001:db8::7]:7400",
                "/[2001:db8:0:0:0:0:0:7]:7400",
                "2001:db8:0:0:0:0:0:7",
                "fe80::7%eth0",
                "sahkar://relay://192.0.2.7:7400/w1",
                "https://asha:secret@example.org/a.gguf?token=1"
            })
    void anAddressIsHidden(String address) {
        assertThat(
                        AddressRedactor.redact(
                                "No reply from %s. Tried (%<s): refused".formatted(address)))
                .isEqualTo("No reply from (hidden address). Tried ((hidden address)): refused");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "Unable to resolve host attic.example.org",
                "java.net.UnknownHostException: attic.example.org",
                "attic.example.org: Name or service not known"
            })
    void anUnresolvedHostIsHidden(String report) {
        assertThat(AddressRedactor.redact(report)).doesNotContain("attic", "example");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "qwen3:14b needs 9.5 GiB for layers 0-13 of tiny.gguf",
                "paused until 12:30:05, with llama.cpp 1.0.0",
                "std::bad_alloc in llama_model::load"
            })
    void otherTextIsKept(String report) {
        assertThat(AddressRedactor.redact(report)).isEqualTo(report);
    }

    @Test
    void aStatusKeepsOnlyTheViewersOwnAddress() {
        String report = "no reply from 192.0.2.9:7400";
        PoolStatus.Builder status = PoolStatus.newBuilder();
        status.addWorkersBuilder()
                .getHelloBuilder()
                .setWorkerId("own")
                .setEndpoint("192.0.2.1:7400");
        WorkerStatus.Builder other = status.addWorkersBuilder().setExcluded(report);
        other.getHelloBuilder().setWorkerId("other").setEndpoint("192.0.2.9:7400");
        other.getChecksBuilder().setDispute(report);
        other.addPrefetchesBuilder().setFailure(report);
        other.addShardsBuilder()
                .setFailure(report)
                .setDraftProblem(report)
                .setProjectorProblem(report)
                .getLoadTestBuilder()
                .setFailure(report);
        other.addAssignedBuilder().addSources(report).getDraftBuilder().addSources(report);
        MarkedText explanation =
                MarkedText.format("Loading failed: %s.", MarkedText.from("other", report, ""));
        var model =
                status.addModelsBuilder()
                        .setFault(report)
                        .setExplanation(explanation.text())
                        .addAllExplanationMentions(Wire.mentions(explanation));
        model.getLoadTestBuilder().setFailure(report);
        model.getCopyBuilder().setProblem(report);
        status.getRepairsBuilder().addLastBuilder().setCause(report);
        status.getAuditsBuilder().setLastOpen(report);

        assertThat(
                        AddressRedactor.redact(
                                        status.build(), new Viewer(false, "asha", Set.of("own")))
                                .toString())
                .contains("192.0.2.1:7400", "Loading failed: no reply from (hidden address).")
                .doesNotContain("192.0.2.9");
    }
}
