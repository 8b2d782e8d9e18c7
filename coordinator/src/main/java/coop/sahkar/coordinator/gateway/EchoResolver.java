package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenList;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntSupplier;

/** Finds out how prompts are told before their answers: a head knows their tokens. */
final class EchoResolver {
    private final TokenizerClient heads;
    private final IntSupplier answerTokens;

    /**
     * @param answerTokens most tokens of an answer whose caller set no length
     */
    EchoResolver(TokenizerClient heads, IntSupplier answerTokens) {
        this.heads = heads;
        this.answerTokens = answerTokens;
    }

    /** What to generate for a prompt, and what stands before it. */
    private record EchoedPrompt(GenerateRequest request, Echo echo) {
        /** Who wants no answer needs no token behind those that are forced. */
        GenerateRequest asking(boolean silent) {
            return silent && echo.forced() > 0
                    ? request.toBuilder().setMaxTokens(echo.forced()).build()
                    : request;
        }
    }

    /**
     * The request with its prompts told; completes with a {@link InvalidRequestException} where
     * nobody knows their tokens.
     */
    CompletableFuture<OpenAiRequest> told(OpenAiRequest request) {
        List<CompletableFuture<EchoedPrompt>> all = new ArrayList<>();
        for (int i = 0; i <= request.prompts().others().size(); i++) {
            all.add(told(request.generate(i)));
        }
        boolean silent = request.prompts().silent();
        return TokenizerClient.all(all)
                .thenApply(told ->
                        request.telling(
                                told.stream().map(one -> one.asking(silent)).toList(),
                                told.stream().map(EchoedPrompt::echo).toList()));
    }

    private CompletableFuture<EchoedPrompt> told(GenerateRequest request) {
        if (request.hasTokens()) {
            List<Integer> tokens = request.getTokens().getTokensList();
            return heads.detokenize(
                            request.getModel(),
                            DetokenizeRequest.newBuilder().addTokens(tokens.getFirst()))
                    .thenApply(reply -> {
                        refuse(reply.hasProblem(), Wire.fromWire(reply.getProblem()));
                        return forced(request, tokens, reply.getText());
                    });
        }
        if (request.getSampling().getChances() == 0) {
            return CompletableFuture.completedFuture(
                    new EchoedPrompt(request, new Echo(request.getPrompt(), false, 0)));
        }
        TokenizeRequest.Builder asked =
                TokenizeRequest.newBuilder()
                        .setText(request.getPrompt())
                        .setAddSpecial(true)
                        .setParseSpecial(true)
                        .setWithPieces(true);
        return heads.tokenize(request.getModel(), asked)
                .thenApply(reply -> {
                    refuse(reply.hasProblem(), Wire.fromWire(reply.getProblem()));
                    return forced(
                            request, reply.getTokensList(), reply.getPieces(0).toStringUtf8());
                });
    }

    private static void refuse(boolean wrong, Problem problem) {
        if (wrong) {
            throw new InvalidRequestException(problem);
        }
    }

    private EchoedPrompt forced(GenerateRequest request, List<Integer> tokens, String first) {
        int most = request.getMaxTokens() == 0 ? answerTokens.getAsInt() : request.getMaxTokens();
        SamplingMessage sampling =
                request.getSampling().toBuilder()
                        .addAllForced(tokens.subList(1, tokens.size()))
                        .build();
        GenerateRequest forced =
                request.toBuilder()
                        .setTokens(TokenList.newBuilder().addTokens(tokens.getFirst()))
                        .setSampling(sampling)
                        .setMaxTokens(most + tokens.size() - 1)
                        .build();
        boolean likely = sampling.getChances() > 0;
        return new EchoedPrompt(forced, new Echo(first, likely, tokens.size() - 1));
    }
}
