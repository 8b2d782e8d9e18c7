package coop.sahkar.worker.external.api;

import coop.sahkar.worker.external.api.EngineException.Kind;
import java.util.Optional;
import java.util.function.Function;
import tools.jackson.databind.node.ObjectNode;

/**
 * Streams completions from one path of an engine.
 *
 * @param encoder builds a request's body around the JSON of its numeric sampling parameters
 * @param decoders creates the decoder for a request's response
 */
record HttpCompleter(
        EngineHttp http,
        String path,
        int contextLength,
        int slots,
        boolean takesTokens,
        SamplingSupport support,
        Encoder encoder,
        Function<CompletionRequest, EventStream.Decoder> decoders)
        implements Completer {
    interface Encoder {
        ObjectNode encode(CompletionRequest request, ObjectNode samplers) throws EngineException;
    }

    @Override
    public boolean returnsControlTokens() {
        return support.features().contains(SamplingSupport.Feature.CONTROL_TOKENS);
    }

    @Override
    public Optional<String> unsupported(CompletionRequest request) {
        return support.unsupported(request);
    }

    @Override
    public Completer.Stream complete(CompletionRequest request)
            throws EngineException, InterruptedException {
        Optional<String> unsupported = unsupported(request);
        if (unsupported.isPresent()) {
            throw http.error(Kind.REJECTED, "does not support " + unsupported.get());
        }
        ObjectNode body =
                encoder.encode(request, support.toJson(request.sampling(), contextLength));
        body.put("stream", true);
        return new EventStream(http, http.stream(path, body), decoders.apply(request));
    }
}
