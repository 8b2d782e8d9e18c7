package coop.sahkar.worker.head;

import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;

/** llama.cpp's tokenizer with one token per byte, and the control tokens BOS and EOS. */
public final class ByteVocabulary {
    public static final int BEGIN = TestVocabularies.FIRST_SPECIAL;
    public static final int END = BEGIN + 1;
    public static final Vocabulary INSTANCE =
            TestVocabularies.bytePairs(List.of("<s>", "</s>"), List.of());

    private ByteVocabulary() {}
}
