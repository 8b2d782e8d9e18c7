package coop.sahkar.worker.llama.sampling;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.stage.Sampling;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.IntFunction;
import java.util.stream.Stream;

/**
 * Tracks the phase of a generation for the sampler: where the grammar starts, which tokens may come
 * before that, and which tokens close a reasoning block at its limit. The state is a function of
 * the tokens: if a call's history differs from the last one, as after a repair or a rejected draft,
 * the tokens are replayed.
 *
 * <pre>
 * START      REASONING  a start tag, or the prompt ends inside a block
 *            CONTENT    a content header, or text that can become neither that nor a start tag
 * REASONING  FORCING    the budget is spent, and the text ends with a whole character
 *            HEADER     an end tag under a strict grammar, if the model writes content headers
 *            CONTENT    an end tag otherwise
 * FORCING    as above   an end tag, or the last forced token
 * HEADER     CONTENT    a content header
 * CONTENT    REASONING  a start tag, except under a strict grammar
 * </pre>
 *
 * <p>A strict grammar is a deferred one that allows no free text. Without a deferred grammar, the
 * output starts in CONTENT, and only the budget is enforced.
 *
 * <p>Tags are matched as text, like the gateway's parser does. A tag that is not a special token
 * can share a token with its neighbors, and a match of token ids would miss it. Strings in this
 * class hold one byte of UTF-8 per character.
 */
public final class ReasoningTracker {
    /** Limits the whitespace before and after a block, which a model could repeat forever. */
    static final int MAX_WHITESPACE_BYTES = 8;

    private enum State {
        START,
        REASONING,
        FORCING,
        HEADER,
        CONTENT
    }

    private final Sampling.ReasoningLimit limit;
    private final IntFunction<byte[]> tokenText;
    private final String startTag;
    private final List<String> endTags;
    private final List<String> headers;
    private final List<String> headersAfterBlock;
    private final List<String> markers;
    private final boolean strict;
    private final int maxTagBytes;
    private final int outputPosition;
    private final int firstPosition;

    /** The latest text since the last tag, as far as it can be part of the next one. */
    private final StringBuilder recentText = new StringBuilder();

    private int[] accepted = new int[64];
    private int acceptedCount;
    private State state = State.START;
    private Utf8State utf8 = Utf8State.BETWEEN_CHARACTERS;
    private int remainingTokens;
    private int forcedCount;
    private int grammarPosition;

    /** Whether the output has had no content yet, so that a deferred grammar still waits. */
    private boolean beforeContent;

    private boolean hasReasoned;

    /**
     * Creates a tracker.
     *
     * @param outputPosition the position of the first token after the prompt
     * @param tokenText the text of a token, control tokens included
     */
    public ReasoningTracker(
            Sampling.ReasoningLimit limit, int outputPosition, IntFunction<byte[]> tokenText) {
        this.limit = limit;
        this.outputPosition = outputPosition;
        this.tokenText = tokenText;
        startTag = bytesOf(limit.startTag());
        endTags = bytesOf("", limit.endTags());
        Sampling.DeferredGrammar deferred = limit.deferredGrammar();
        strict = deferred != null && !limit.lazyGrammar();
        headers = deferred == null ? List.of() : bytesOf("", deferred.contentHeaders());
        headersAfterBlock =
                deferred == null
                        ? List.of()
                        : bytesOf(deferred.messageStart(), deferred.contentHeaders());
        markers = deferred == null ? List.of() : bytesOf("", deferred.markers());
        maxTagBytes =
                Stream.concat(Stream.of(startTag), endTags.stream())
                        .mapToInt(String::length)
                        .max()
                        .orElseThrow();
        firstPosition = limit.openAt() > 0 ? limit.openAt() : outputPosition;
        reset();
    }

    private static String bytesOf(String text) {
        return new String(text.getBytes(UTF_8), ISO_8859_1);
    }

    private static List<String> bytesOf(String prefix, List<String> texts) {
        return texts.stream().map(text -> bytesOf(prefix + text)).toList();
    }

    private void reset() {
        acceptedCount = 0;
        grammarPosition = outputPosition;
        hasReasoned = false;
        beforeContent = limit.deferredGrammar() != null;
        recentText.setLength(0);
        state = beforeContent ? State.START : State.CONTENT;
        if (limit.openAt() > 0) {
            openBlock();
            forceIfSpent();
        }
    }

    /** Advances the state over the tokens before {@code position}. */
    public void advanceTo(int position, int[] history) {
        int count = Math.max(0, position - firstPosition);
        if (acceptedCount > count || (acceptedCount > 0 && !startsWithAccepted(history))) {
            reset();
        }
        accepted = count > accepted.length ? Arrays.copyOf(accepted, 2 * count) : accepted;
        while (acceptedCount < count) {
            int token = history[firstPosition + acceptedCount];
            accepted[acceptedCount++] = token;
            accept(token);
        }
    }

    private boolean startsWithAccepted(int[] history) {
        return Arrays.equals(
                accepted, 0, acceptedCount, history, firstPosition, firstPosition + acceptedCount);
    }

    /** The token that should come next; empty unless a block is at its limit. */
    public OptionalInt forcedToken() {
        return state == State.FORCING
                ? OptionalInt.of(limit.forced().get(forcedCount))
                : OptionalInt.empty();
    }

    /** The position of the first token that the grammar applies to, as far as it is known. */
    public int grammarPosition() {
        return Math.max(outputPosition, grammarPosition);
    }

    /** True if the next token may be content, which the grammar then decides. */
    public boolean allowsContent() {
        return switch (state) {
            case START, CONTENT -> true;
            case REASONING -> !beforeContent;
            // A grammar that describes the block itself must also allow its end.
            case FORCING -> !beforeContent && !limit.lazyGrammar();
            case HEADER -> false;
        };
    }

    /** True if the grammar is deferred and allows no free text. */
    boolean isStrict() {
        return strict;
    }

    /** True if a reasoning block has ended. */
    boolean hasReasoned() {
        return hasReasoned;
    }

    /** True if a strict grammar still waits, and {@link #precedesContent} restricts the tokens. */
    public boolean awaitsStrictGrammar() {
        return strict && beforeContent;
    }

    /** True if the model writes a header before its content, and has not done so yet. */
    boolean awaitsHeader() {
        return beforeContent && !headers.isEmpty();
    }

    /** The text that would complete the content header; empty unless one may come next. */
    public String missingHeader() {
        boolean due = awaitsHeader() && (state == State.START || state == State.HEADER);
        return (state == State.HEADER ? headersAfterBlock : headers)
                .stream()
                        .filter(header -> due && header.startsWith(recentText.toString()))
                        .map(header -> header.substring(recentText.length()))
                        .map(rest -> new String(rest.getBytes(ISO_8859_1), UTF_8))
                        .findFirst()
                        .orElse("");
    }

    /**
     * True if the token may come next without being content. A token that holds both the end of a
     * tag and content may not, because the grammar checks whole tokens.
     */
    public boolean precedesContent(int token) {
        String text = recentText + new String(tokenText.apply(token), ISO_8859_1);
        return switch (state) {
            case START ->
                    text.length() > recentText.length()
                            && (opensBlock(text) ? staysBeforeContent(text) : mayOpen(text));
            case REASONING, FORCING -> staysBeforeContent(text);
            case HEADER -> text.length() > recentText.length() && mayFollowBlock(text);
            case CONTENT -> false;
        };
    }

    private boolean staysBeforeContent(String text) {
        return endTags.stream()
                .filter(text::contains)
                .allMatch(tag -> mayFollowBlock(text.substring(text.indexOf(tag) + tag.length())));
    }

    private boolean mayFollowBlock(String text) {
        return headers.isEmpty()
                ? text.isBlank()
                : headersAfterBlock.stream().anyMatch(header -> isPrefix(text, header));
    }

    private boolean opensBlock(String text) {
        return withoutIndent(text).startsWith(startTag);
    }

    /** True if the text is the beginning of a start tag or of a content header. */
    private boolean mayOpen(String text) {
        return isPrefix(withoutIndent(text), startTag)
                || headers.stream().anyMatch(header -> isPrefix(text, header));
    }

    /** GLM writes a line break before its start tag. In a header, whitespace is significant. */
    private String withoutIndent(String text) {
        String stripped = text.stripLeading();
        boolean indented = text.length() - stripped.length() <= MAX_WHITESPACE_BYTES;
        return indented && headers.isEmpty() ? stripped : text;
    }

    /** True if the tag starts with the text, and the text does not end inside a special token. */
    private boolean isPrefix(String text, String tag) {
        return tag.startsWith(text)
                && markers.stream()
                        .noneMatch(marker -> {
                            int start = tag.lastIndexOf(marker, text.length() - 1);
                            return start >= 0 && start + marker.length() > text.length();
                        });
    }

    private void accept(int token) {
        byte[] piece = tokenText.apply(token);
        recentText.append(new String(piece, ISO_8859_1));
        switch (state) {
            case START -> acceptAtStart(recentText.toString());
            case REASONING -> {
                remainingTokens--;
                utf8 = Objects.requireNonNullElse(utf8.after(piece), Utf8State.BETWEEN_CHARACTERS);
            }
            case FORCING -> acceptWhileForcing(token);
            case HEADER -> {
                if (headersAfterBlock.contains(recentText.toString())) {
                    grammarPosition = nextPosition();
                    startContent();
                }
            }
            case CONTENT -> {}
        }
        matchTags();
        forceIfSpent();
    }

    private int nextPosition() {
        return firstPosition + acceptedCount;
    }

    private void acceptAtStart(String text) {
        if (opensBlock(text)) {
            consume(List.of(startTag));
            openBlock();
        } else if (headers.contains(text)) {
            grammarPosition = nextPosition();
            startContent();
        } else if (!mayOpen(text)) {
            startContent();
        }
    }

    private void matchTags() {
        while (state != State.START && state != State.HEADER) {
            boolean inBlock = state != State.CONTENT;
            List<String> startTags = strict ? List.of() : List.of(startTag);
            Optional<String> tag = consume(inBlock ? endTags : startTags);
            if (tag.isEmpty()) {
                recentText.delete(0, Math.max(0, recentText.length() - maxTagBytes));
                return;
            }
            if (inBlock) {
                closeBlock(tag.get());
            } else {
                openBlock();
            }
        }
    }

    /**
     * The token may differ from the forced one if it is in the prompt, or a grammar demanded it.
     */
    private void acceptWhileForcing(int token) {
        if (token == limit.forced().get(forcedCount)) {
            forcedCount++;
            if (limit.lazyGrammar()) {
                // The limit may have cut off a tool call that was drafted in the block.
                grammarPosition = nextPosition();
            }
        } else if (nextPosition() <= outputPosition) {
            forcedCount = 0;
        }
        if (forcedCount == limit.forced().size()) {
            recentText.setLength(0);
            closeBlock(endTags.getFirst());
        }
    }

    /** Removes the recent text up to the end of one of the tags, and returns that tag. */
    private Optional<String> consume(List<String> tags) {
        for (String tag : tags) {
            int index = recentText.indexOf(tag);
            if (index >= 0) {
                recentText.delete(0, index + tag.length());
                return Optional.of(tag);
            }
        }
        return Optional.empty();
    }

    private void closeBlock(String endTag) {
        hasReasoned = true;
        if (beforeContent) {
            grammarPosition = nextPosition();
        }
        if (strict && !headers.isEmpty() && !headers.contains(endTag)) {
            state = State.HEADER;
        } else {
            startContent();
        }
    }

    private void startContent() {
        state = State.CONTENT;
        beforeContent = false;
    }

    private void openBlock() {
        state = State.REASONING;
        remainingTokens = limit.tokens();
        utf8 = Utf8State.BETWEEN_CHARACTERS;
    }

    private void forceIfSpent() {
        if (state == State.REASONING && remainingTokens <= 0 && utf8.missing() == 0) {
            state = State.FORCING;
            forcedCount = 0;
        }
    }
}
