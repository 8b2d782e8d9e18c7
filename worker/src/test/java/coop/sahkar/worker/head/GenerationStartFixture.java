package coop.sahkar.worker.head;

import coop.sahkar.proto.SealedTicket;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.Sampling;

/** Creates a {@link GenerationStart} with defaults for the fields that a test does not need. */
public final class GenerationStartFixture {
    private GenerationStartFixture() {}

    public static GenerationStart of(
            SealedTicket ticket,
            Sampling sampling,
            int[] prompt,
            int[] committed,
            int maxTokens,
            TextAssembler assembler,
            GenerationSink sink,
            int turn,
            int cacheTtlMillis) {
        return new GenerationStart(
                ticket,
                sampling,
                prompt,
                committed,
                committed.length,
                maxTokens,
                assembler,
                sink,
                turn,
                cacheTtlMillis,
                new Drafter(),
                PromptImages.none(),
                false);
    }

    public static GenerationStart of(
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
            Drafter drafter) {
        return new GenerationStart(
                ticket,
                sampling,
                prompt,
                committed,
                deliveredTokens,
                maxTokens,
                assembler,
                sink,
                turn,
                cacheTtlMillis,
                drafter,
                PromptImages.none(),
                false);
    }

    public static GenerationStart of(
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
            PromptImages images) {
        return new GenerationStart(
                ticket,
                sampling,
                prompt,
                committed,
                deliveredTokens,
                maxTokens,
                assembler,
                sink,
                turn,
                cacheTtlMillis,
                drafter,
                images,
                false);
    }
}
