package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.util.List;

/**
 * Drops the tags around Kimi K3's content and at the end of its message, which would reach the
 * client as text. If the model starts its content without closing its reasoning, closes it.
 */
final class KimiSections implements Detokenizer {
    static final String CONTENT_BEGIN = "<|open|>response<|sep|>";

    private static final String REASONING_END = ReasoningTags.KIMI_K3.end();

    /** All are ASCII, and none contains the start of another. */
    private static final List<String> TAGS =
            List.of(
                    CONTENT_BEGIN,
                    REASONING_END,
                    "<|close|>response<|sep|>",
                    "<|close|>message<|sep|>");

    private final Detokenizer delegate;

    /** What may be the start of a tag, with one byte of UTF-8 per char. */
    private String pending = "";

    private boolean inReasoning;

    /**
     * Wraps a detokenizer.
     *
     * @param inReasoning whether the prompt has opened the reasoning
     */
    KimiSections(Detokenizer delegate, boolean inReasoning) {
        this.delegate = delegate;
        this.inReasoning = inReasoning;
    }

    @Override
    public byte[] next(int token) {
        return filter(delegate.next(token), false);
    }

    /** A tag that the end of the completion has cut short is dropped too. */
    @Override
    public byte[] flush() {
        return filter(delegate.flush(), true);
    }

    private byte[] filter(byte[] input, boolean endOfStream) {
        String text = pending + new String(input, ISO_8859_1);
        StringBuilder output = new StringBuilder();
        int index = 0;
        while (index < text.length()) {
            int start = index;
            String tag =
                    TAGS.stream()
                            .filter(one ->
                                    one.regionMatches(
                                            0,
                                            text,
                                            start,
                                            Math.min(one.length(), text.length() - start)))
                            .findFirst()
                            .orElse("");
            if (tag.isEmpty() || (endOfStream && !text.startsWith("<|", index))) {
                output.append(text.charAt(index++));
            } else if (text.startsWith(tag, index)) {
                output.append(inReasoning ? REASONING_END : "");
                inReasoning = false;
                index += tag.length();
            } else {
                break;
            }
        }
        pending = endOfStream ? "" : text.substring(index);
        return output.toString().getBytes(ISO_8859_1);
    }
}
