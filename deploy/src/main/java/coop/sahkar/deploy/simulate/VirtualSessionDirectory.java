package coop.sahkar.deploy.simulate;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.StageMessage;
import coop.sahkar.worker.engine.StageMessage.Close;
import coop.sahkar.worker.engine.StageMessage.Failed;
import coop.sahkar.worker.engine.StageMessage.Frame;
import coop.sahkar.worker.engine.StageMessage.Frames;
import coop.sahkar.worker.engine.StageMessage.KvChunk;
import coop.sahkar.worker.engine.StageMessage.KvRequest;
import coop.sahkar.worker.engine.StageMessage.Leaving;
import coop.sahkar.worker.engine.StageMessage.Open;
import coop.sahkar.worker.engine.StageMessage.Probe;
import coop.sahkar.worker.engine.StageMessage.ProbeResponse;
import coop.sahkar.worker.engine.StageMessage.Progress;
import coop.sahkar.worker.engine.StageMessage.ResendRequest;
import coop.sahkar.worker.engine.StageMessage.Token;
import coop.sahkar.worker.engine.StageMessage.Tokens;
import coop.sahkar.worker.ring.AddressedMessage;
import coop.sahkar.worker.store.ShardKey;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A worker's end of the ring: which of its stages a session's messages go to. The rules are those
 * of the worker's {@code SessionDirectory}, without signatures and without liars.
 */
final class VirtualSessionDirectory {
    private final VirtualWorker worker;
    private final VirtualRing ring;
    private final Map<SessionId, List<Binding>> places = new LinkedHashMap<>();

    private record Binding(int epoch, Span span, VirtualStage stage) {}

    VirtualSessionDirectory(VirtualWorker worker, VirtualRing ring) {
        this.worker = worker;
        this.ring = ring;
    }

    /** Sends what a stage here has to say. */
    void send(RouteStage to, StageMessage message) {
        if (message instanceof Close close) {
            int told = to.span().first();
            drop(close.session(), p -> p.span.end() == told && p.epoch <= close.epoch());
        }
        ring.send(worker, to.workerId(), to.span().first(), message);
    }

    /** The session is over at its head here, unless a later epoch has begun. */
    void forget(SessionId session, int epoch) {
        drop(session, place -> place.span.isHead() && place.epoch <= epoch);
    }

    private void drop(SessionId session, Predicate<Binding> gone) {
        places.computeIfPresent(
                session,
                (_, known) -> {
                    List<Binding> left = known.stream().filter(gone.negate()).toList();
                    return left.isEmpty() ? null : left;
                });
    }

    /** A stage is gone, and its sessions with it. */
    void removed(VirtualStage stage) {
        List.copyOf(places.keySet()).forEach(id -> drop(id, place -> place.stage == stage));
    }

    /** Everything is gone. */
    void clear() {
        places.clear();
    }

    /** A link with another worker broke. */
    void peerLost(String workerId, String why) {
        worker.stages().forEach(stage -> stage.peerLost(workerId, why));
    }

    /** Enters a session whose route begins here; what is wrong with that otherwise. */
    Optional<Problem> admitHead(Ticket ticket) {
        return enter(ticket, 0);
    }

    /** The stage that a session's head is here in this epoch. */
    @Nullable VirtualStage find(SessionId session, int epoch) {
        return find(session, epoch, 0);
    }

    private @Nullable VirtualStage find(SessionId session, int epoch, int firstBlock) {
        return places.getOrDefault(session, List.of()).stream()
                .filter(place -> place.epoch == epoch && place.span.first() == firstBlock)
                .map(Binding::stage)
                .findFirst()
                .orElse(null);
    }

    private Optional<Problem> enter(Ticket ticket, int index) {
        VirtualStage stage = stage(ticket, index);
        if (stage == null) {
            return Optional.of(notHere());
        }
        List<Binding> known = places.getOrDefault(ticket.session(), List.of());
        int newest = known.stream().mapToInt(Binding::epoch).max().orElse(0);
        Span span = ticket.stages().get(index).span();
        boolean again = find(ticket.session(), ticket.epoch(), span.first()) != null;
        if (newest > ticket.epoch() || again) {
            return index > 0 && again
                    ? Optional.empty()
                    : Optional.of(
                            Problem.of(
                                    Problem.Kind.UNAUTHORIZED,
                                    "The session runs in epoch " + newest + " already."));
        }
        List<Binding> now = new ArrayList<>();
        now.add(new Binding(ticket.epoch(), span, stage));
        for (Binding place : known) {
            if (place.span.first() != span.first() && has(ticket, place.span)) {
                now.add(place);
            } else if (now.stream().noneMatch(other -> other.stage == place.stage)) {
                var _ = place.stage.offer(new Close(ticket.session(), place.epoch));
            }
        }
        places.put(ticket.session(), now);
        return Optional.empty();
    }

    private boolean has(Ticket ticket, Span span) {
        return ticket.stages().stream()
                .anyMatch(s -> s.workerId().equals(worker.id) && s.span().equals(span));
    }

    private @Nullable VirtualStage stage(Ticket ticket, int index) {
        RouteStage place = ticket.stages().get(index);
        return place.workerId().equals(worker.id)
                ? worker.stage(new ShardKey(ticket.modelId(), place.span()))
                : null;
    }

    private Problem notHere() {
        return Problem.of(
                Problem.Kind.MODEL_INCOMPLETE,
                "Worker %s does not serve these blocks now; ask for a new route."
                        .formatted(worker.id));
    }

    /**
     * Takes a message from another worker.
     *
     * @return what of it no stage had room for; null when all is taken
     */
    @Nullable AddressedMessage take(AddressedMessage addressed) {
        int block = addressed.firstBlock();
        StageMessage left = take(addressed.message(), block);
        return left == null ? null : new AddressedMessage(left, block);
    }

    private @Nullable StageMessage take(StageMessage message, int block) {
        return switch (message) {
            case Open open -> open(open);
            case Probe probe -> probe(probe);
            case Frames(List<Frame> frames) -> {
                List<Frame> left =
                        spread(frames, f -> find(f.session(), f.epoch(), block), Frames::new);
                yield left.isEmpty() ? null : new Frames(left);
            }
            case Tokens(List<Token> tokens) -> {
                List<Token> left =
                        spread(tokens, t -> find(t.session(), t.epoch(), block), Tokens::new);
                yield left.isEmpty() ? null : new Tokens(left);
            }
            case Progress m -> pass(m, m.session(), m.epoch(), block);
            case ResendRequest m -> pass(m, m.session(), m.epoch(), block);
            case Failed m -> pass(m, m.session(), m.epoch(), block);
            case Leaving m -> pass(m, m.session(), m.epoch(), block);
            case ProbeResponse m -> pass(m, m.session(), m.epoch(), block);
            case KvChunk m -> pass(m, m.session(), m.epoch(), block);
            case KvRequest wanted -> kvWanted(wanted);
            case Close m -> {
                StageMessage left = pass(m, m.session(), m.epoch(), block);
                if (left == null) {
                    drop(m.session(), p -> p.span.first() == block && p.epoch <= m.epoch());
                }
                yield left;
            }
        };
    }

    private @Nullable StageMessage pass(
            StageMessage message, SessionId session, int epoch, int block) {
        VirtualStage stage = find(session, epoch, block);
        return stage == null || stage.offer(message) ? null : message;
    }

    private @Nullable StageMessage open(Open open) {
        Ticket ticket = open.ticket().ticket();
        Optional<Problem> denied = enter(ticket, open.stage());
        if (denied.isPresent()) {
            refuse(ticket, denied.get());
            return null;
        }
        int block = ticket.stages().get(open.stage()).span().first();
        return pass(open, ticket.session(), ticket.epoch(), block);
    }

    private @Nullable StageMessage probe(Probe probe) {
        Ticket ticket = probe.ticket().ticket();
        VirtualStage stage = stage(ticket, probe.stage());
        if (stage == null) {
            refuse(ticket, notHere());
            return null;
        }
        return stage.offer(probe) ? null : probe;
    }

    private @Nullable StageMessage kvWanted(KvRequest wanted) {
        Ticket ticket = wanted.ticket().ticket();
        RouteStage heir = ticket.stages().get(wanted.stage());
        VirtualStage stage = worker.stage(new ShardKey(ticket.modelId(), heir.span()));
        if (stage == null) {
            send(heir, KvChunk.none(ticket.session(), ticket.epoch(), worker.id));
            return null;
        }
        return stage.offer(wanted) ? null : wanted;
    }

    private void refuse(Ticket ticket, Problem problem) {
        send(ticket.head(), new Failed(ticket.session(), ticket.epoch(), problem, worker.id));
    }

    /** Gives each stage its part; what nobody has room for is left. */
    private static <T> List<T> spread(
            List<T> all,
            Function<T, @Nullable VirtualStage> receiver,
            Function<List<T>, StageMessage> message) {
        Map<VirtualStage, List<T>> parts = new LinkedHashMap<>();
        for (T one : all) {
            VirtualStage stage = receiver.apply(one);
            if (stage != null) {
                parts.computeIfAbsent(stage, _ -> new ArrayList<>()).add(one);
            }
        }
        List<T> left = new ArrayList<>();
        parts.forEach((stage, part) -> {
            if (!stage.offer(message.apply(part))) {
                left.addAll(part);
            }
        });
        return left;
    }
}
