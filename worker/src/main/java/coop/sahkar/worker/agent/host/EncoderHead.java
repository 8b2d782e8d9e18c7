package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.encoder.EncoderEngine;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.headservice.HeadHost;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.Optional;

/** An encoder as the head service sees it: it tokenizes and encodes, but has no generations. */
record EncoderHead(EncoderEngine engine, ChatTemplate chatTemplate) implements HeadHost.HeadModel {
    @Override
    public Optional<EncoderEngine> encoder() {
        return Optional.of(engine);
    }

    @Override
    public Vocabulary vocabulary() {
        return engine.tokenizer().vocabulary();
    }

    @Override
    public int contextLength() {
        return engine.tokenizer().maxTokens();
    }

    @Override
    public boolean start(GenerationStart start) {
        return false;
    }

    @Override
    public void cancel(SessionId session, int epoch) {}
}
