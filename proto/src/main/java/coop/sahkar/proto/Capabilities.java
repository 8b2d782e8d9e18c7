package coop.sahkar.proto;

import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.Ticket;
import coop.sahkar.proto.v1.WorkerHello;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Reads and writes {@link Capability} sets in protobuf messages. They travel as names, of which
 * unknown ones are ignored.
 */
@Internal
public final class Capabilities {
    /**
     * What every worker has since 0.4.0. Nothing here depends on these names, but a coordinator of
     * 0.4.0 takes a worker that omits one for an older one.
     */
    static final List<String> BASELINE =
            List.of(
                    "several_stages",
                    "extended_sampling",
                    "growing_reservations",
                    "lazy_tables",
                    "prefetch",
                    "layer_checks",
                    "extended_limits",
                    "reasoning_budget",
                    "reasoning_phase");

    /** The one of those names that no earlier worker has, and so the only one that is checked. */
    private static final String SINCE_BASELINE = "reasoning_phase";

    /** A head of 0.4.0 ignores or refuses these features unless its ticket names them. */
    private static final List<String> BASELINE_IN_TICKETS =
            List.of("extended_limits", "reasoning_budget", "reasoning_phase");

    /** Marks the entries of {@code architectures} that name one which the worker can split. */
    private static final String SPLIT_PREFIX = "split:";

    /** What workers split before they marked it. Never extend it. */
    private static final Set<String> SPLIT_WITHOUT_MARK =
            Set.of(
                    """
                    llama qwen2 qwen2moe qwen3 qwen3moe phi3 gemma3 olmo2 stablelm starcoder2
                    mistral3 gpt-oss llama4 smollm3 command-r cohere2 exaone4 seed_oss ernie4_5
                    hunyuan-dense hunyuan-moe minimax-m2 granite granitemoe gemma gemma2 gemma4
                    gpt2 glm4 glm4moe qwen3vl qwen3vlmoe deepseek2 ernie4_5-moe bailingmoe2 qwen35
                    qwen35moe qwen3next lfm2 lfm2moe granitehybrid nemotron_h nemotron_h_moe
                    qwen2vl mistral4 deepseek32 minimax-m3 glm-dsa step35 mimo2 glm5-next qwen4exp
                    deepseek4 deepseek41 muse-glimmer muse-spark mistral-large4 hy_v3 laguna
                    """
                            .strip()
                            .split("\\s+", -1));

    private Capabilities() {}

    /**
     * Returns the entry of {@link #architectures} with which a worker announces that it can split
     * this one. The name alone does not show that, since a worker also announces what it runs
     * whole.
     */
    public static String splitEntry(String architecture) {
        return SPLIT_WITHOUT_MARK.contains(architecture)
                ? architecture
                : SPLIT_PREFIX + architecture;
    }

    public static WorkerHello.Builder announce(WorkerHello.Builder hello, Set<Capability> all) {
        return hello.addAllCapabilities(BASELINE)
                .addAllCapabilities(all.stream().sorted().map(Capability::wireName).toList());
    }

    /** Refuses a worker from before 0.4.0, which has the same protocol version. */
    public static Optional<Problem> checkBaseline(WorkerHello hello, String peerName) {
        return hello.getCapabilitiesList().contains(SINCE_BASELINE)
                ? Optional.empty()
                : Optional.of(
                        Problem.of(
                                Problem.Kind.PROTOCOL,
                                "%s runs a release before 0.4.0, which this pool no longer accepts; run 'sahkar upgrade' there, or install the current release."
                                        .formatted(peerName)));
    }

    public static Set<Capability> announcedBy(WorkerHello hello) {
        return named(hello.getCapabilitiesList());
    }

    /** Returns the architectures that a worker announces, up to the limits. */
    public static Set<String> architectures(WorkerHello hello) {
        return hello.getArchitecturesList().stream()
                .filter(name -> name.length() <= Limits.MAX_MODEL_NAME)
                .limit(Limits.MAX_ARCHITECTURES)
                .collect(Collectors.toUnmodifiableSet());
    }

    public static boolean hasImages(Chat chat) {
        return chat.getMessagesList().stream().anyMatch(message -> message.getImagesCount() > 0);
    }

    /** Images have a flag, which a node of 0.4.0 also writes instead of their name. */
    static Ticket.Builder require(Ticket.Builder ticket, Set<Capability> required) {
        return ticket.setExtendedSampling(true)
                .addAllRequiredCapabilities(BASELINE_IN_TICKETS)
                .addAllRequiredCapabilities(
                        required.stream()
                                .filter(capability -> capability != Capability.IMAGE_ROWS)
                                .sorted()
                                .map(Capability::wireName)
                                .toList())
                .setImages(required.contains(Capability.IMAGE_ROWS));
    }

    static Set<Capability> requiredBy(Ticket ticket) {
        Set<Capability> required = named(ticket.getRequiredCapabilitiesList());
        if (ticket.getImages()) {
            required.add(Capability.IMAGE_ROWS);
        }
        return required;
    }

    /** Returns a mutable set of the known capabilities among these names. */
    public static Set<Capability> named(List<String> wireNames) {
        Set<Capability> known = EnumSet.allOf(Capability.class);
        known.removeIf(capability -> !wireNames.contains(capability.wireName()));
        return known;
    }
}
