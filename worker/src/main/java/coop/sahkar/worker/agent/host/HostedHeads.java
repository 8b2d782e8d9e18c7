package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.headservice.HeadHost;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;

/**
 * The heads on which generations can start. While a new placement splits a model differently, two
 * heads of that model may coexist; the ticket's span selects one. Thread-safe.
 */
public final class HostedHeads implements HeadHost, HostPorts.HeadRegistry {
    private record HeadKey(String modelId, Span span) {
        static HeadKey of(ShardKey key) {
            return new HeadKey(key.modelId(), key.span());
        }
    }

    private final ConcurrentMap<HeadKey, HeadModel> heads = new ConcurrentHashMap<>();

    @Override
    public void register(HostedHead head) {
        register(head.key(), new HeadAdapter(head));
    }

    @Override
    public void register(ShardKey key, HeadModel head) {
        heads.put(HeadKey.of(key), head);
    }

    @Override
    public void unregister(ShardKey key) {
        heads.remove(HeadKey.of(key));
    }

    @Override
    public Optional<HeadModel> find(String modelId, Span span) {
        return Optional.ofNullable(heads.get(new HeadKey(modelId, span)));
    }

    private record HeadAdapter(HostedHead head) implements HeadModel {
        @Override
        public Vocabulary vocabulary() {
            return head.vocabulary();
        }

        @Override
        public ChatTemplate chatTemplate() {
            return head.chatTemplate();
        }

        @Override
        public int contextLength() {
            return head.contextLength();
        }

        @Override
        public Optional<ImageEncoder> imageEncoder() {
            return head.imageEncoder();
        }

        @Override
        public boolean isBusy() {
            return head.engine().isBusy();
        }

        @Override
        public boolean start(GenerationStart start) {
            DraftModel draft = head.draft().get();
            if (draft != null) {
                SessionId session = start.ticket().ticket().session();
                draft.attach(
                        session,
                        start.allTokens(),
                        start.sampling(),
                        start.cacheTtlMillis(),
                        start.drafter(),
                        () -> head.engine().onDraftReady(session));
            }
            boolean accepted = head.engine().start(start);
            if (!accepted) {
                start.drafter().close();
            }
            return accepted;
        }

        @Override
        public void cancel(SessionId session, int epoch) {
            head.engine().cancel(session, epoch);
        }
    }
}
