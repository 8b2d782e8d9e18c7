package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.ring.AddressedMessage;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Failed;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.KvChunk;
import coop.sahkar.worker.stage.StageMessage.KvRequest;
import coop.sahkar.worker.stage.StageMessage.Leaving;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.Probe;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import coop.sahkar.worker.stage.StageMessage.Progress;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import coop.sahkar.worker.store.piece.ShardKey;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Routes each session's ring messages to the right stage of a simulated worker. Follows the rules
 * of the real worker's {@code SessionDirectory}, without signatures or malicious peers.
 */
final class VirtualSessionDirectory {
    private final VirtualWorker worker;
    private final VirtualRing ring;
    private final Map<SessionId, List<Binding>> bindings = new LinkedHashMap<>();

    private record Binding(int epoch, Span span, VirtualStage stage) {}

    VirtualSessionDirectory(VirtualWorker worker, VirtualRing ring) {
        this.worker = worker;
        this.ring = ring;
    }

    /** Sends a message from a local stage. */
    void send(RouteStage to, StageMessage message) {
        if (message instanceof Close close) {
            int receiverBlock = to.span().first();
            drop(close.session(), p -> p.span.end() == receiverBlock && p.epoch <= close.epoch());
        }
        ring.send(worker, to.workerId(), to.span().first(), message);
    }

    /** Removes a session's head binding, unless a later epoch has started. */
    void forget(SessionId session, int epoch) {
        drop(session, binding -> binding.span.isHead() && binding.epoch <= epoch);
    }

    private void drop(SessionId session, Predicate<Binding> shouldDrop) {
        bindings.computeIfPresent(
                session,
                (_, known) -> {
                    List<Binding> remaining = known.stream().filter(shouldDrop.negate()).toList();
                    return remaining.isEmpty() ? null : remaining;
                });
    }

    /** Removes all sessions of a stage. */
    void onStageRemoved(VirtualStage stage) {
        List.copyOf(bindings.keySet()).forEach(id -> drop(id, binding -> binding.stage == stage));
    }

    void clear() {
        bindings.clear();
    }

    /** Notifies all stages that the link to another worker broke. */
    void onPeerLost(String workerId, String reason) {
        worker.stages().forEach(stage -> stage.onPeerLost(workerId, reason));
    }

    /** Registers a session whose route starts here; returns the problem if it is rejected. */
    Optional<Problem> admitHead(Ticket ticket) {
        return bind(ticket, 0);
    }

    /** The local stage that is the session's head in this epoch, or null. */
    @Nullable VirtualStage find(SessionId session, int epoch) {
        return find(session, epoch, 0);
    }

    private @Nullable VirtualStage find(SessionId session, int epoch, int firstBlock) {
        return bindings.getOrDefault(session, List.of()).stream()
                .filter(binding -> binding.epoch == epoch && binding.span.first() == firstBlock)
                .map(Binding::stage)
                .findFirst()
                .orElse(null);
    }

    private Optional<Problem> bind(Ticket ticket, int index) {
        VirtualStage stage = stage(ticket, index);
        if (stage == null) {
            return Optional.of(notServed());
        }
        List<Binding> known = bindings.getOrDefault(ticket.session(), List.of());
        int newest = known.stream().mapToInt(Binding::epoch).max().orElse(0);
        Span span = ticket.stages().get(index).span();
        boolean alreadyBound = find(ticket.session(), ticket.epoch(), span.first()) != null;
        if (newest > ticket.epoch() || alreadyBound) {
            return index > 0 && alreadyBound
                    ? Optional.empty()
                    : Optional.of(
                            Problem.of(
                                    Problem.Kind.UNAUTHORIZED,
                                    "The session runs in epoch " + newest + " already."));
        }
        List<Binding> updated = new ArrayList<>();
        updated.add(new Binding(ticket.epoch(), span, stage));
        for (Binding binding : known) {
            if (binding.span.first() != span.first() && servesSpanIn(ticket, binding.span)) {
                updated.add(binding);
            } else if (updated.stream().noneMatch(other -> other.stage == binding.stage)) {
                var _ = binding.stage.offer(new Close(ticket.session(), binding.epoch));
            }
        }
        bindings.put(ticket.session(), updated);
        return Optional.empty();
    }

    private boolean servesSpanIn(Ticket ticket, Span span) {
        return ticket.stages().stream()
                .anyMatch(s -> s.workerId().equals(worker.id) && s.span().equals(span));
    }

    private @Nullable VirtualStage stage(Ticket ticket, int index) {
        RouteStage routeStage = ticket.stages().get(index);
        return routeStage.workerId().equals(worker.id)
                ? worker.stage(new ShardKey(ticket.modelId(), routeStage.span()))
                : null;
    }

    private Problem notServed() {
        return Problem.of(
                Problem.Kind.MODEL_INCOMPLETE,
                "Worker %s does not serve these layers now; ask for a new route."
                        .formatted(worker.id));
    }

    /**
     * Receives a message from another worker.
     *
     * @return the part that did not fit into a stage's mailbox; null if all was accepted
     */
    @Nullable AddressedMessage receive(AddressedMessage addressed) {
        int block = addressed.firstBlock();
        StageMessage rejected = receive(addressed.message(), block);
        return rejected == null ? null : new AddressedMessage(rejected, block);
    }

    private @Nullable StageMessage receive(StageMessage message, int block) {
        return switch (message) {
            case Open open -> open(open);
            case Probe probe -> probe(probe);
            case Frames(List<Frame> frames) -> {
                List<Frame> rejected =
                        dispatch(frames, f -> find(f.session(), f.epoch(), block), Frames::new);
                yield rejected.isEmpty() ? null : new Frames(rejected);
            }
            case Tokens(List<Token> tokens) -> {
                List<Token> rejected =
                        dispatch(tokens, t -> find(t.session(), t.epoch(), block), Tokens::new);
                yield rejected.isEmpty() ? null : new Tokens(rejected);
            }
            case Progress m -> deliver(m, m.session(), m.epoch(), block);
            case ResendRequest m -> deliver(m, m.session(), m.epoch(), block);
            case Failed m -> deliver(m, m.session(), m.epoch(), block);
            case Leaving m -> deliver(m, m.session(), m.epoch(), block);
            case ProbeResponse m -> deliver(m, m.session(), m.epoch(), block);
            case KvChunk m -> deliver(m, m.session(), m.epoch(), block);
            case KvRequest wanted -> onKvWanted(wanted);
            case Close m -> {
                StageMessage rejected = deliver(m, m.session(), m.epoch(), block);
                if (rejected == null) {
                    drop(m.session(), p -> p.span.first() == block && p.epoch <= m.epoch());
                }
                yield rejected;
            }
        };
    }

    private @Nullable StageMessage deliver(
            StageMessage message, SessionId session, int epoch, int block) {
        VirtualStage stage = find(session, epoch, block);
        return stage == null || stage.offer(message) ? null : message;
    }

    private @Nullable StageMessage open(Open open) {
        Ticket ticket = open.ticket().ticket();
        Optional<Problem> denied = bind(ticket, open.stage());
        if (denied.isPresent()) {
            refuse(ticket, denied.get());
            return null;
        }
        int block = ticket.stages().get(open.stage()).span().first();
        return deliver(open, ticket.session(), ticket.epoch(), block);
    }

    private @Nullable StageMessage probe(Probe probe) {
        Ticket ticket = probe.ticket().ticket();
        VirtualStage stage = stage(ticket, probe.stage());
        if (stage == null) {
            refuse(ticket, notServed());
            return null;
        }
        return stage.offer(probe) ? null : probe;
    }

    private @Nullable StageMessage onKvWanted(KvRequest wanted) {
        Ticket ticket = wanted.ticket().ticket();
        RouteStage successor = ticket.stages().get(wanted.stage());
        VirtualStage stage = worker.stage(new ShardKey(ticket.modelId(), successor.span()));
        if (stage == null) {
            send(successor, KvChunk.none(ticket.session(), ticket.epoch(), worker.id));
            return null;
        }
        return stage.offer(wanted) ? null : wanted;
    }

    private void refuse(Ticket ticket, Problem problem) {
        send(ticket.head(), new Failed(ticket.session(), ticket.epoch(), problem, worker.id));
    }

    /** Offers each stage its items, and returns those that did not fit into a mailbox. */
    private static <T> List<T> dispatch(
            List<T> items,
            Function<T, @Nullable VirtualStage> receiver,
            Function<List<T>, StageMessage> toMessage) {
        Map<VirtualStage, List<T>> parts = new LinkedHashMap<>();
        for (T item : items) {
            VirtualStage stage = receiver.apply(item);
            if (stage != null) {
                parts.computeIfAbsent(stage, _ -> new ArrayList<>()).add(item);
            }
        }
        List<T> rejected = new ArrayList<>();
        parts.forEach((stage, part) -> {
            if (!stage.offer(toMessage.apply(part))) {
                rejected.addAll(part);
            }
        });
        return rejected;
    }
}
