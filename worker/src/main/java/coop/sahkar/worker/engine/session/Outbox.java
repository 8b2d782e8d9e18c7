package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.StageMessage.DraftFrames;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Collects a batch's outputs per peer, so that they travel as one message and form one batch there.
 */
public final class Outbox {
    private final Links links;
    private final Map<RouteStage, List<Frame>> frames = new LinkedHashMap<>();
    private final Map<RouteStage, List<DraftFrame>> drafts = new LinkedHashMap<>();
    private final Map<RouteStage, List<Token>> tokens = new LinkedHashMap<>();

    public Outbox(Links links) {
        this.links = links;
    }

    /** Returns the codec of the link to a peer. */
    public HiddenCodec codec(RouteStage to) {
        return links.codec(to);
    }

    /** True while rows are on their way to a peer over a slow link. */
    public boolean isDelivering(RouteStage to) {
        return links.isDelivering(to);
    }

    public void add(RouteStage to, Frame frame) {
        frames.computeIfAbsent(to, _ -> new ArrayList<>()).add(frame);
    }

    public void add(RouteStage to, DraftFrame frame) {
        drafts.computeIfAbsent(to, _ -> new ArrayList<>()).add(frame);
    }

    public void add(RouteStage head, Token token) {
        tokens.computeIfAbsent(head, _ -> new ArrayList<>()).add(token);
    }

    /** Sends a message immediately, bypassing the collected outputs. */
    public void send(RouteStage to, StageMessage message) {
        links.send(to, message);
    }

    /** Sends messages immediately, in order. */
    public void send(List<Envelope> envelopes) {
        envelopes.forEach(envelope -> links.send(envelope.to(), envelope.message()));
    }

    /**
     * Removes the collected outputs and packs them into as few messages as the size limit allows.
     */
    public List<Envelope> drain() {
        List<Envelope> packed = new ArrayList<>();
        tokens.forEach((head, sampled) -> packed.add(new Envelope(head, new Tokens(sampled))));
        tokens.clear();
        frames.forEach((to, all) ->
                pack(all, Frame::hidden, part -> packed.add(new Envelope(to, new Frames(part)))));
        frames.clear();
        drafts.forEach((to, all) ->
                pack(
                        all,
                        DraftFrame::hidden,
                        part -> packed.add(new Envelope(to, new DraftFrames(part)))));
        drafts.clear();
        return packed;
    }

    private static <T> void pack(
            List<T> all, Function<T, ByteBuffer> hidden, Consumer<List<T>> message) {
        int from = 0;
        long bytes = 0;
        for (int i = 0; i < all.size(); i++) {
            int frameBytes = hidden.apply(all.get(i)).remaining();
            if (bytes + frameBytes > Limits.MAX_FRAME_BYTES && i > from) {
                message.accept(all.subList(from, i));
                from = i;
                bytes = 0;
            }
            bytes += frameBytes;
        }
        message.accept(all.subList(from, all.size()));
    }
}
