package coop.sahkar.worker.prompt;

import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;

/** Detokenizes chat responses as a head does. */
final class Responses {
    private Responses() {}

    /**
     * The text of a response to {@code prompt}. Generation stops before an end-of-generation token.
     */
    static String text(
            String template,
            Vocabulary vocabulary,
            List<Tool> tools,
            String prompt,
            String response) {
        Detokenizer detokenizer =
                ChatDetokenizers.of(
                        ChatTemplate.of(template, "", ""),
                        vocabulary,
                        tools,
                        vocabulary.tokenize(prompt, false, true));
        TextAssembler assembler = new TextAssembler(detokenizer, List.of(), 0);
        StringBuilder text = new StringBuilder();
        for (int token : vocabulary.tokenize(response, false, true)) {
            // b4916 loads no gpt-oss, and would stop at Harmony's <|end|>.
            if (vocabulary.isEndOfGeneration(token)
                    && token != vocabulary.markers().id("<|end|>")) {
                break;
            }
            text.append(assembler.accept(token));
        }
        return text.append(assembler.finish()).toString();
    }
}
