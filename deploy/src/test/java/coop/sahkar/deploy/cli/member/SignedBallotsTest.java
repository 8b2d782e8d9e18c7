package coop.sahkar.deploy.cli.member;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.ProposalMessage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SignedBallotsTest {
    @Test
    void aProposalThatDiffersFromItsEntryIsNotSigned() {
        ProposalMessage honest =
                ProposalMessage.newBuilder()
                        .setId("p-1")
                        .setKind("expel")
                        .setSubject("asha")
                        .setWhy("spam")
                        .setRecordEntry(
                                "{'id':'p-1','kind':'expel','subject':'asha','changes':{},'reason':'spam'}"
                                        .replace('\'', '\"'))
                        .build();
        assertThat(SignedBallots.ballot(honest, true).proposalId()).isEqualTo("p-1");

        for (ProposalMessage.Builder shown :
                List.of(
                        honest.toBuilder().setKind("admit"),
                        honest.toBuilder().setSubject("bela"),
                        honest.toBuilder().setId("p-2"),
                        honest.toBuilder().setWhy("other"),
                        honest.toBuilder()
                                .addChanges(
                                        PolicySetting.newBuilder()
                                                .setName("anonymous")
                                                .setValue("on")))) {
            assertThatThrownBy(() -> SignedBallots.ballot(shown.build(), true))
                    .hasMessageContaining("nothing was signed");
        }
    }

    @Test
    void aKeyFileSurvivesAWindowsEditorAndADamagedOneIsNeverOverwritten(@TempDir Path folder)
            throws IOException {
        Path file = folder.resolve("new").resolve(DeviceKey.FILE);
        SigningKey key = DeviceKey.loadOrCreate(file).publicKey();
        Files.writeString(file, "\uFEFF" + Files.readString(file).replace("\n", "\r\n"));
        assertThat(DeviceKey.loadOrCreate(file).publicKey()).isEqualTo(key);

        Files.writeString(file, key.encoded());
        assertThatThrownBy(() -> DeviceKey.loadOrCreate(file)).hasMessageContaining("Restore it");
        assertThat(file).hasContent(key.encoded());
    }
}
