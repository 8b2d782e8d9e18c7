package coop.sahkar.worker.head;

import coop.sahkar.worker.engine.Vocabulary;
import coop.sahkar.worker.llama.TestVocabularies;
import java.util.List;

/** llama.cpp's tokenizer with one token per byte, and the control tokens BOS and EOS. */
final class ByteVocabulary {
    static final int BEGIN = TestVocabularies.FIRST_SPECIAL;
    static final int END = BEGIN + 1;
    static final Vocabulary INSTANCE =
            TestVocabularies.bytePairs(List.of("<s>", "</s>"), List.of());

    private ByteVocabulary() {}
}
