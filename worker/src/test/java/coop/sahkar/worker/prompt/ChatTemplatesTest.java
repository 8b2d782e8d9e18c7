package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.store.piece.StoreException;
import org.junit.jupiter.api.Test;

class ChatTemplatesTest {
    @Test
    void anUnrenderableTemplateIsReportedWithItsLine() {
        Metadata metadata =
                new MetadataBuilder().text("tokenizer.chat_template", "{% if %}").build();
        assertThat(ChatTemplates.of(metadata).check().orElseThrow().message())
                .contains("chat template", "line 1");
    }

    @Test
    void aMissingTemplateIsReportedUnlessOneIsSupplied() throws StoreException {
        Metadata metadata = new MetadataBuilder().text("general.name", "base").build();
        assertThat(ChatTemplates.of(metadata).check().orElseThrow().message())
                .contains("has no chat template");
        assertThat(ChatTemplates.of(metadata, ChatTemplateOverride.read("zephyr")).check())
                .isEmpty();
    }
}
