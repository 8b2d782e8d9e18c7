package coop.sahkar.worker.headservice;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.worker.encoder.EncoderEngine;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.RejectedRequestException;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.Optional;
import java.util.function.Predicate;

/** Gives the head service access to this worker's loaded head shards. Thread-safe. */
public interface HeadHost {
    /** Returns the model's head for this span, if this worker currently serves it. */
    Optional<HeadModel> find(String modelId, Span span);

    /**
     * True if the heads are an external engine's. Their sessions never enter the ring, and another
     * route may serve a request that they reject.
     */
    default boolean isExternal() {
        return false;
    }

    /**
     * A request that a head can serve.
     *
     * @param starter starts its generation, like {@link HeadModel#start}
     * @param callsUnconstrained whether no grammar applies to its optional tool calls
     */
    record Accepted(Predicate<GenerationStart> starter, boolean callsUnconstrained) {}

    /** A running head stage of one model. */
    interface HeadModel {
        Vocabulary vocabulary();

        ChatTemplate chatTemplate();

        /** The maximum context length of this head, in positions. */
        int contextLength();

        /** The engine of an encoder model; empty for a decoder. */
        default Optional<EncoderEngine> encoder() {
            return Optional.empty();
        }

        /**
         * The vision encoder; empty if the model has no projector, or this worker lacks libmtmd.
         */
        default Optional<ImageEncoder> imageEncoder() {
            return Optional.empty();
        }

        /** True if the engine is working and within its batch's deadline. */
        default boolean isBusy() {
            return false;
        }

        /**
         * Accepts a request.
         *
         * @throws RejectedRequestException if the engine lacks what the request needs
         */
        default Accepted accept(GenerateRequest request, PreparedRequest prepared, boolean standby)
                throws RejectedRequestException {
            return new Accepted(this::start, false);
        }

        /** Submits a generation to the engine; false if its mailbox is full. */
        boolean start(GenerationStart start);

        /**
         * Cancels a generation and frees its KV in all stages.
         *
         * @param epoch the epoch in which it started on this head
         */
        void cancel(SessionId session, int epoch);
    }
}
