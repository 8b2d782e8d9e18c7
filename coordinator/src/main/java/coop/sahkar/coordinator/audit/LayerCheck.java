package coop.sahkar.coordinator.audit;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * One check of a worker, the subject: its result for some layers, and the witnesses' results for
 * the same input. One witness that agrees passes it. It is faulty only if several agree with each
 * other against it, a member's worker among them. Guests may collude in any number, so a guest's
 * vote never counts against a member's. Pure.
 */
final class LayerCheck {
    /** No check asks more witnesses, including those that decline. */
    private static final int MAX_WITNESSES = 9;

    enum Verdict {
        PASSED,
        FAULTY,
        /** A witness disagrees, and too few others exist to say who is right. */
        DISPUTED,
        /** No witness has computed the layers, or they give NaN on all. */
        UNDECIDED
    }

    /**
     * A worker that recomputes the layers.
     *
     * @param party what it shares with other workers that have only one vote together
     * @param member whether it is a member's worker
     */
    record Witness(String workerId, String party, boolean member) {}

    /** Whose check it is, which determines what guests' votes can achieve without a member's. */
    enum Kind {
        /** Of a member's worker: no guest is asked. */
        MEMBER,
        /** Of a guest's worker that is new, quarantined or in dispute: nothing. */
        ADMISSION,
        /** Of another guest's worker: a pass. */
        ROUTINE,
        /** In a pool without a member's worker: a pass, or a dispute. */
        GUESTS_ONLY
    }

    private record Vote(Witness witness, Fingerprints result) {}

    final String subject;

    /** The serving shard that is checked; null for the subject's CPU alone. */
    final @Nullable Span shard;

    final long seed;

    /** The witnesses that convict the subject while others could still be asked. */
    private final int quorum;

    final Kind kind;
    private final List<Witness> asked = new ArrayList<>();
    private final List<Vote> supporters = new ArrayList<>();
    private final List<Vote> accusers = new ArrayList<>();
    private HeldShard layers;
    private CheckBoard.@Nullable Computed claim;

    /** Why a task has had no result, for operators. */
    String problem = "";

    LayerCheck(
            String subject,
            HeldShard layers,
            @Nullable Span shard,
            long seed,
            int quorum,
            Kind kind) {
        this.subject = subject;
        this.layers = layers;
        this.shard = shard;
        this.seed = seed;
        this.quorum = quorum;
        this.kind = kind;
    }

    HeldShard layers() {
        return layers;
    }

    boolean hasClaim() {
        return claim != null;
    }

    /** True if a witness that can cause a dispute disagrees. */
    boolean hasAccuser() {
        return kind == Kind.GUESTS_ONLY ? !accusers.isEmpty() : hasMember(accusers);
    }

    /** True if only a member's vote can end the check now. */
    boolean needsMember() {
        return kind == Kind.ADMISSION || !accusers.isEmpty();
    }

    /** True if no guest's vote can change the verdict until a member has voted. */
    boolean ignoresGuests() {
        return kind == Kind.MEMBER || (kind == Kind.ADMISSION && !hasMember(accusers));
    }

    private static boolean hasMember(List<Vote> votes) {
        return votes.stream().anyMatch(vote -> vote.witness().member());
    }

    /** Returns the votes of one side, without those of guests if a member is on the other. */
    private static List<Vote> counted(List<Vote> side, List<Vote> other) {
        return hasMember(other)
                ? side.stream().filter(vote -> vote.witness().member()).toList()
                : side;
    }

    private Fingerprints claimed() {
        return Objects.requireNonNull(claim).fingerprints();
    }

    ByteString input() {
        return claim == null || shard == null ? ByteString.EMPTY : claim.input();
    }

    /**
     * Takes the subject's result. It may be for other layers of its shard only if it is suspect.
     */
    void onClaim(CheckBoard.Computed result) {
        Span span = result.layers();
        if (span.equals(layers.span())
                || (shard != null
                        && shard.first() <= span.first()
                        && span.end() <= shard.end()
                        && result.fingerprints().firstSuspect().isPresent())) {
            claim = result;
            layers = new HeldShard(layers.modelId(), span);
        } else {
            problem = "it answered for other layers";
        }
    }

    boolean mayAsk(Witness witness) {
        return asked.size() < MAX_WITNESSES
                && (witness.member() || !ignoresGuests())
                && asked.stream().noneMatch(other -> other.party().equals(witness.party()));
    }

    void onAsked(Witness witness) {
        asked.add(witness);
    }

    void onVote(String workerId, Fingerprints result) {
        Witness witness =
                asked.stream()
                        .filter(one -> one.workerId().equals(workerId))
                        .findFirst()
                        .orElseThrow();
        (agree(claimed(), result) ? supporters : accusers).add(new Vote(witness, result));
    }

    private static boolean agree(Fingerprints a, Fingerprints b) {
        return a.size() == b.size() && !a.compare(b).isFault();
    }

    /** The largest group of accusers that agree on a finite result, if possible with a member. */
    private List<Vote> majority() {
        List<Vote> finite =
                counted(accusers, supporters).stream()
                        .filter(vote -> vote.result().isFinite())
                        .toList();
        return finite.stream()
                .map(vote ->
                        finite.stream()
                                .filter(other -> agree(vote.result(), other.result()))
                                .toList())
                .max(Comparator.comparing(LayerCheck::hasMember).thenComparingInt(List::size))
                .orElse(List.of());
    }

    /**
     * Returns how many more witnesses to ask at once. A lone accuser is more often wrong than
     * right.
     */
    int missingWitnesses() {
        int majority = majority().size();
        return majority < 2
                ? 1
                : Math.max(1, quorum + counted(supporters, accusers).size() - majority);
    }

    /**
     * Decides the check; empty if more witnesses should be asked.
     *
     * @param exhausted whether there are no more
     */
    Optional<Verdict> verdict(boolean exhausted) {
        if (claim == null) {
            return Optional.of(Verdict.UNDECIDED);
        }
        List<Vote> majority = majority();
        boolean finite = claimed().isFinite();
        int needed =
                exhausted ? (finite ? 2 : 1) : quorum; // a worker's own NaN confirms one witness
        int support = counted(supporters, accusers).size();
        if (majority.size() - support >= needed && hasMember(majority)) {
            return Optional.of(Verdict.FAULTY);
        }
        if (support >= Math.max(majority.size(), finite || exhausted ? 1 : 2)) {
            problem = finite ? "" : "the layers give NaN or infinite values on its witnesses too";
            return Optional.of(finite ? Verdict.PASSED : Verdict.UNDECIDED);
        }
        return Optional.of(hasAccuser() ? Verdict.DISPUTED : Verdict.UNDECIDED)
                .filter(_ -> exhausted);
    }

    /**
     * Returns the ids of the witnesses that a member's vote has proven wrong. A guest chooses the
     * input of its own check, so that proves nothing about a member.
     */
    List<String> outvoted(Verdict verdict) {
        List<Vote> wrong =
                switch (verdict) {
                    case PASSED -> hasMember(supporters) ? accusers : List.of();
                    case FAULTY -> supporters;
                    case DISPUTED, UNDECIDED -> List.of();
                };
        return wrong.stream()
                .map(Vote::witness)
                .filter(witness -> kind == Kind.MEMBER || !witness.member())
                .map(Witness::workerId)
                .toList();
    }

    /**
     * Says what the accusers have found, such as "2 witnesses found a difference of 98 % in layer 7
     * of m".
     */
    String finding() {
        List<Vote> votes = majority().isEmpty() ? accusers : majority();
        Fingerprints other = votes.getFirst().result();
        Fingerprints.Difference difference =
                other.size() == claimed().size()
                        ? claimed().compare(other)
                        : new Fingerprints.Difference(0, 1);
        return "%s found %s in layer %d of %s"
                .formatted(
                        votes.size() == 1 ? "a witness" : votes.size() + " witnesses",
                        difference.describe(),
                        Math.min(
                                layers.span().first() + difference.index(),
                                layers.span().end() - 1),
                        layers.modelId().replaceFirst("@.*", ""));
    }
}
