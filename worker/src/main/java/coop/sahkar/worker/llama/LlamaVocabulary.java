package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.base.Suppliers;
import coop.sahkar.worker.llama.binding.ModelBindings;
import coop.sahkar.worker.llama.binding.Symbols;
import coop.sahkar.worker.stage.Markers;
import coop.sahkar.worker.stage.Vocabulary;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** A loaded model's vocabulary, backed by llama.cpp's tokenizer. Closed with its model. */
public final class LlamaVocabulary implements Vocabulary {
    private static final int PIECE_BYTES = 64;
    private static final int MIN_TOKENS = 64;

    /** The longest word that is safe on any thread's stack: a fifth of what 1 MiB allows. */
    private static final int SAFE_WORD_CHARS = 256;

    /** The longest word that fits the tokenizer thread's stack, at about 1 KiB per character. */
    private static final int MAX_WORD_CHARS = 16 * 1024;

    private static final long TOKENIZER_STACK_BYTES = 64L << 20;

    // enum llama_token_attr
    private static final int UNKNOWN = 1;
    private static final int CONTROL = 1 << 3;
    private static final int USER_DEFINED = 1 << 4;

    private final ModelBindings calls;
    private final MemorySegment handle;
    private final int size;
    private final AtomicReferenceArray<byte[]> pieces;

    /** Read on first use, because only heads need them. Guarded by this. */
    private @Nullable Markers markers;

    private final Supplier<List<Integer>> endTokens =
            Suppliers.memoize(Vocabulary.super::endTokens);

    LlamaVocabulary(ModelBindings calls, MemorySegment handle) {
        this.calls = calls;
        this.handle = handle;
        size = calls.tokenCount(handle);
        pieces = new AtomicReferenceArray<>(size);
    }

    boolean exists() {
        return calls.hasVocabulary(handle);
    }

    /** llama.cpp's handle; valid while the model is open. */
    public MemorySegment handle() {
        return handle;
    }

    @Override
    public List<Integer> endTokens() {
        return endTokens.get();
    }

    @Override
    public int size() {
        return size;
    }

    /**
     * {@inheritDoc}
     *
     * <p>Words longer than 16,384 characters are split; see {@link LongWords}.
     */
    @Override
    public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
        if (!calls.usesRegexPreTokenizer(handle) || LongWords.maxLength(text) <= SAFE_WORD_CHARS) {
            return tokenizePart(text, addSpecial, parseSpecial);
        }
        return onLargeStack(() -> {
            IntStream.Builder tokens = IntStream.builder();
            boolean special = addSpecial;
            for (String part : LongWords.split(text, MAX_WORD_CHARS)) {
                IntStream.of(tokenizePart(part, special, parseSpecial)).forEach(tokens);
                special = false;
            }
            return tokens.build().toArray();
        });
    }

    private static int[] onLargeStack(Callable<int[]> work) {
        FutureTask<int[]> task = new FutureTask<>(work);
        new Thread(null, task, "tokenizer", TOKENIZER_STACK_BYTES).start();
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    return task.get();
                } catch (InterruptedException e) {
                    interrupted = true;
                } catch (ExecutionException e) {
                    throw Symbols.unchecked(e.getCause());
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private int[] tokenizePart(String text, boolean addSpecial, boolean parseSpecial) {
        // Java's encoder always writes valid UTF-8; llama.cpp would abort on anything else.
        byte[] bytes = text.getBytes(UTF_8);
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment utf8 = arena.allocateFrom(JAVA_BYTE, bytes);
            MemorySegment tokens = arena.allocate(JAVA_INT, bytes.length / 2 + MIN_TOKENS);
            int count = calls.tokenize(handle, utf8, tokens, addSpecial, parseSpecial);
            if (count < 0) {
                tokens = arena.allocate(JAVA_INT, -(long) count);
                count = calls.tokenize(handle, utf8, tokens, addSpecial, parseSpecial);
            }
            if (count < 0) {
                throw new IllegalStateException(
                        "llama.cpp could not tokenize %d bytes of text".formatted(bytes.length));
            }
            return tokens.asSlice(0, (long) count * Integer.BYTES).toArray(JAVA_INT);
        }
    }

    @Override
    public byte[] piece(int token) {
        Objects.checkIndex(token, size);
        byte[] cached = pieces.get(token);
        if (cached == null) {
            cached = readPiece(token, false);
            pieces.set(token, cached);
        }
        return cached.clone();
    }

    @Override
    public byte[] pieceWithSpecial(int token) {
        byte[] text = piece(token);
        return text.length == 0 ? readPiece(token, true) : text;
    }

    private byte[] readPiece(int token, boolean control) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment buffer = arena.allocate(PIECE_BYTES);
            int length = calls.piece(handle, token, buffer, control);
            if (length < 0) {
                buffer = arena.allocate(-(long) length);
                length = calls.piece(handle, token, buffer, control);
            }
            return buffer.asSlice(0, length).toArray(JAVA_BYTE);
        }
    }

    @Override
    public synchronized Markers markers() {
        if (markers == null) {
            markers = new Markers(specialTokens());
        }
        return markers;
    }

    private List<Markers.SpecialToken> specialTokens() {
        List<Markers.SpecialToken> special = new ArrayList<>();
        for (int token = 0; token < size; token++) {
            int attributes = calls.attributes(handle, token);
            boolean control = (attributes & (CONTROL | UNKNOWN)) != 0;
            if (control || (attributes & USER_DEFINED) != 0) {
                String text = new String(readPiece(token, true), UTF_8);
                special.add(new Markers.SpecialToken(token, text, control));
            }
        }
        return special;
    }

    @Override
    public boolean isEndOfGeneration(int token) {
        Objects.checkIndex(token, size);
        return calls.endsGeneration(handle, token);
    }
}
