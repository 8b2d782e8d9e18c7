package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.file.Path;

/** Bindings for the C functions on a model and its vocabulary; callable from any thread. */
public final class ModelBindings {
    /** The metadata key that makes the WordPiece tokenizer strip accents. */
    public static final String STRIP_ACCENTS_KEY = "tokenizer.ggml.normalizer.strip_accents";

    // enum llama_vocab_type
    private static final int VOCAB_TYPE_NONE = 0;
    private static final int VOCAB_TYPE_BPE = 2;

    private final MethodHandle free;
    private final MethodHandle loadAdapter;
    private final MethodHandle width;
    private final MethodHandle inputWidth;
    private final MethodHandle blocks;
    private final MethodHandle trainedContext;
    private final MethodHandle hasEncoder;
    private final MethodHandle metadata;
    private final MethodHandle vocabulary;
    private final MethodHandle vocabularyType;
    private final MethodHandle tokenCount;
    private final MethodHandle endsGeneration;
    private final MethodHandle attributes;
    private final MethodHandle tokenize;
    private final MethodHandle piece;

    ModelBindings(Symbols symbols) {
        free = symbols.ofVoid("llama_model_free", ADDRESS);
        loadAdapter = symbols.of("llama_adapter_lora_init", ADDRESS, ADDRESS, ADDRESS);
        width = symbols.of("llama_model_n_embd", JAVA_INT, ADDRESS);
        inputWidth =
                symbols.has("llama_model_n_embd_inp")
                        ? symbols.of("llama_model_n_embd_inp", JAVA_INT, ADDRESS)
                        : width;
        blocks = symbols.of("llama_model_n_layer", JAVA_INT, ADDRESS);
        trainedContext = symbols.of("llama_model_n_ctx_train", JAVA_INT, ADDRESS);
        hasEncoder = symbols.of("llama_model_has_encoder", JAVA_BOOLEAN, ADDRESS);
        metadata =
                symbols.of(
                        "llama_model_meta_val_str", JAVA_INT, ADDRESS, ADDRESS, ADDRESS, JAVA_LONG);
        vocabulary = symbols.of("llama_model_get_vocab", ADDRESS, ADDRESS);
        vocabularyType = symbols.of("llama_vocab_type", JAVA_INT, ADDRESS);
        tokenCount = symbols.of("llama_vocab_n_tokens", JAVA_INT, ADDRESS);
        endsGeneration = symbols.of("llama_vocab_is_eog", JAVA_BOOLEAN, ADDRESS, JAVA_INT);
        attributes = symbols.of("llama_vocab_get_attr", JAVA_INT, ADDRESS, JAVA_INT);
        tokenize =
                symbols.of(
                        "llama_tokenize",
                        JAVA_INT,
                        ADDRESS,
                        ADDRESS,
                        JAVA_INT,
                        ADDRESS,
                        JAVA_INT,
                        JAVA_BOOLEAN,
                        JAVA_BOOLEAN);
        piece =
                symbols.of(
                        "llama_token_to_piece",
                        JAVA_INT,
                        ADDRESS,
                        JAVA_INT,
                        ADDRESS,
                        JAVA_INT,
                        JAVA_INT,
                        JAVA_BOOLEAN);
    }

    public void free(MemorySegment model) {
        try {
            free.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Loads a LoRA adapter that the model then owns, without applying it; false if that fails. */
    public boolean loadAdapter(MemorySegment model, Path file) {
        try (Arena arena = Arena.ofConfined()) {
            return ((MemorySegment)
                                    loadAdapter.invokeExact(
                                            model, Symbols.path(arena, file.toString())))
                            .address()
                    != 0;
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public int width(MemorySegment model) {
        return intOf(width, model);
    }

    public int inputWidth(MemorySegment model) {
        return intOf(inputWidth, model);
    }

    public int blocks(MemorySegment model) {
        return intOf(blocks, model);
    }

    public int trainedContext(MemorySegment model) {
        return intOf(trainedContext, model);
    }

    /** True if the shard has a tokenizer; llama.cpp aborts if a missing one is used. */
    public boolean hasVocabulary(MemorySegment vocabulary) {
        return intOf(vocabularyType, vocabulary) != VOCAB_TYPE_NONE;
    }

    /** True for BPE vocabularies, which first split text into words with regular expressions. */
    public boolean usesRegexPreTokenizer(MemorySegment vocabulary) {
        return intOf(vocabularyType, vocabulary) == VOCAB_TYPE_BPE;
    }

    public int tokenCount(MemorySegment vocabulary) {
        return intOf(tokenCount, vocabulary);
    }

    private static int intOf(MethodHandle function, MemorySegment argument) {
        try {
            return (int) function.invokeExact(argument);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public boolean hasEncoder(MemorySegment model) {
        try {
            return (boolean) hasEncoder.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Returns the value's length without the terminating NUL; negative if the key is missing. */
    public int metadata(MemorySegment model, MemorySegment key, MemorySegment buffer) {
        try {
            return (int) metadata.invokeExact(model, key, buffer, buffer.byteSize());
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public MemorySegment vocabulary(MemorySegment model) {
        try {
            return (MemorySegment) vocabulary.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public boolean endsGeneration(MemorySegment vocabulary, int token) {
        try {
            return (boolean) endsGeneration.invokeExact(vocabulary, token);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** The token's {@code llama_token_attr} bits, after the loader's overrides. */
    public int attributes(MemorySegment vocabulary, int token) {
        try {
            return (int) attributes.invokeExact(vocabulary, token);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Returns the number of tokens written, or the negated number needed if they do not fit. */
    public int tokenize(
            MemorySegment vocabulary,
            MemorySegment utf8,
            MemorySegment tokens,
            boolean addSpecial,
            boolean parseSpecial) {
        int capacity = (int) (tokens.byteSize() / Integer.BYTES);
        int length = (int) utf8.byteSize();
        try {
            return (int)
                    tokenize.invokeExact(
                            vocabulary, utf8, length, tokens, capacity, addSpecial, parseSpecial);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /**
     * Returns the number of bytes written, or the negated number needed if they do not fit. Control
     * tokens yield no bytes unless {@code control} is set.
     */
    public int piece(MemorySegment vocabulary, int token, MemorySegment buffer, boolean control) {
        int capacity = (int) buffer.byteSize();
        try {
            return (int) piece.invokeExact(vocabulary, token, buffer, capacity, 0, control);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }
}
