package coop.sahkar.worker.warmup;

import coop.sahkar.worker.stage.Vocabulary;
import java.nio.charset.StandardCharsets;

/** A mock vocabulary that maps each token to one letter. Token 0 ends a generation. */
public final class LetterVocabulary implements Vocabulary {
    @Override
    public int size() {
        return ArithmeticStage.VOCABULARY_SIZE;
    }

    @Override
    public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
        return text.chars().map(letter -> letter - 'A' + 1).toArray();
    }

    @Override
    public byte[] piece(int token) {
        String letter = token == 0 ? "" : String.valueOf((char) ('A' + token - 1));
        return letter.getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public boolean isEndOfGeneration(int token) {
        return token == 0;
    }
}
