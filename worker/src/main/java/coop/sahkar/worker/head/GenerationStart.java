package coop.sahkar.worker.head;

import coop.sahkar.proto.SealedTicket;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.Sampling;
import java.util.Arrays;

/**
 * A generation to run on this head.
 *
 * @param ticket the verified session, route and limits
 * @param sampling the tail's sampling parameters
 * @param prompt at least one token; must not be modified
 * @param committed tokens after the prompt that were committed before this start; must not be
 *     modified
 * @param deliveredTokens how many of {@code committed} the client has received; the rest are sent
 *     first
 * @param maxTokens maximum tokens after the prompt, including {@code committed}; at least 1
 * @param assembler turns tokens into text; ownership passes to the engine thread
 * @param sink receives the generation's events
 * @param turn epoch of the session's first route for this generation; the ticket's epoch, unless
 *     another head started it
 * @param cacheTtlMillis how long stages may cache the session after it ends; 0 disables caching
 * @param drafter proposes draft tokens; ownership passes to the engine thread
 * @param images the prompt's images; ownership passes to the engine thread
 * @param standby whether to compute only this head's layers for the tokens and cache them, so that
 *     this head can take the session over; nothing is sampled or sent to other stages
 */
@SuppressWarnings("ArrayRecordComponent")
public record GenerationStart(
        SealedTicket ticket,
        Sampling sampling,
        int[] prompt,
        int[] committed,
        int deliveredTokens,
        int maxTokens,
        TextAssembler assembler,
        GenerationSink sink,
        int turn,
        int cacheTtlMillis,
        Drafter drafter,
        PromptImages images,
        boolean standby) {

    /** The prompt followed by the committed tokens. */
    public int[] allTokens() {
        int[] all = Arrays.copyOf(prompt, prompt.length + committed.length);
        System.arraycopy(committed, 0, all, prompt.length, committed.length);
        return all;
    }

    /**
     * Returns this start extended by the tokens that this head committed after it lost contact with
     * the client.
     *
     * @param past the session's tokens as last seen on this head, in the same turn
     */
    public GenerationStart resumeFrom(PastTurn past) {
        int from = prompt.length + committed.length;
        int to = Math.min(past.tokens().length, prompt.length + maxTokens);
        if (to <= from || past.commonPrefixLength(this) < from || sampling.logprobs() > 0) {
            return this; // Logprobs are not cached and are recomputed on request.
        }
        int[] all = Arrays.copyOf(committed, to - prompt.length);
        System.arraycopy(past.tokens(), from, all, committed.length, to - from);
        return new GenerationStart(
                ticket,
                sampling,
                prompt,
                all,
                deliveredTokens,
                maxTokens,
                assembler,
                sink,
                turn,
                cacheTtlMillis,
                drafter,
                images,
                standby);
    }

    /** Frees what the start owns, if the generation will not run. */
    public void discard() {
        drafter.close();
        images.close();
    }
}
