package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Collectors;

/** What the command asks of coordinators beyond what the client library offers. */
final class PoolCalls {
    private static final int TIMEOUT_SECONDS = 15;

    private PoolCalls() {}

    /**
     * What the first coordinator says that answers.
     *
     * @param refusal a sentence for who answers, and refuses
     */
    static <T> T first(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            Function<ManagedChannel, T> question,
            BiFunction<CoordinatorAddress, Status, String> refusal) {
        StatusRuntimeException away = null;
        for (CoordinatorAddress address : coordinators) {
            ManagedChannel channel = transport.to(address.toString(), PeerRule.COORDINATOR).build();
            try {
                return question.apply(channel);
            } catch (StatusRuntimeException e) {
                if (!ConnectionDiagnosis.by(e)) {
                    String sentence = refusal.apply(address, e.getStatus());
                    throw new CommandFailure(ExitCode.FAILED, sentence, e);
                }
                away = e;
            } finally {
                channel.shutdownNow();
            }
        }
        throw ConnectionDiagnosis.failure(coordinators, transport, away);
    }

    /** The status as the first coordinator that answers sees it. */
    static PoolStatus status(List<CoordinatorAddress> coordinators, Transport transport) {
        return first(
                coordinators,
                transport,
                channel ->
                        PoolGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                .status(PoolStatusRequest.getDefaultInstance()),
                (address, said) ->
                        "The coordinator at %s tells no status: %s."
                                .formatted(address, SpokenStatus.of(said)));
    }

    /** The model to use when none was named: the only one, else the only one that is ready. */
    static String onlyModel(InferenceClient client) {
        List<ModelInfo> models = client.models();
        List<ModelInfo> ready = models.stream().filter(ModelInfo::ready).toList();
        if (models.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.MODEL_NOT_FOUND,
                    "The pool has no model yet; publish one with 'sahkar publish FILE.gguf'.");
        }
        if (models.size() == 1) {
            return models.getFirst().id();
        }
        if (ready.size() == 1) {
            return ready.getFirst().id();
        }
        throw new CommandFailure(
                ExitCode.USAGE,
                "The pool has %d models; name one with --model: %s."
                        .formatted(
                                models.size(),
                                models.stream()
                                        .map(ModelInfo::name)
                                        .collect(Collectors.joining(", "))));
    }
}
