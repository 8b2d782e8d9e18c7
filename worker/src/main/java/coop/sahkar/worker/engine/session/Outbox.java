package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Collects a batch's outputs per peer, so that they travel as one message and form one batch there.
 */
public final class Outbox {
    private final Links links;
    private final Map<RouteStage, List<Frame>> frames = new LinkedHashMap<>();
    private final Map<RouteStage, List<Token>> tokens = new LinkedHashMap<>();

    public Outbox(Links links) {
        this.links = links;
    }

    /**
     * Encodes an F32 frame in the link's codec, so that the boundary log keeps the bits the peer
     * receives.
     */
    public Frame encode(RouteStage to, Frame frame) {
        return frame.encodedFor(links.codec(to));
    }

    /** True if messages to a peer are queued because of network backpressure. */
    public boolean isBackedUp(RouteStage to) {
        return links.isCongested(to);
    }

    public void add(RouteStage to, Frame frame) {
        frames.computeIfAbsent(to, _ -> new ArrayList<>()).add(frame);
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
        frames.forEach((to, all) -> packFrames(to, all, packed));
        frames.clear();
        return packed;
    }

    private static void packFrames(RouteStage to, List<Frame> all, List<Envelope> packed) {
        int from = 0;
        long bytes = 0;
        for (int i = 0; i < all.size(); i++) {
            int frameBytes = all.get(i).hidden().remaining();
            if (bytes + frameBytes > Limits.MAX_FRAME_BYTES && i > from) {
                packed.add(new Envelope(to, new Frames(all.subList(from, i))));
                from = i;
                bytes = 0;
            }
            bytes += frameBytes;
        }
        packed.add(new Envelope(to, new Frames(all.subList(from, all.size()))));
    }
}
