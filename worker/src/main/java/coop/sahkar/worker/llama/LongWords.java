package coop.sahkar.worker.llama;

import java.util.ArrayList;
import java.util.List;

/**
 * Finds and splits overlong words. A word here is a run of text without a boundary at which every
 * pre-tokenizer splits.
 *
 * <p>For many vocabularies llama.cpp splits text with {@code std::regex}, which recurses once per
 * character of a word: a word of a few thousand letters overflows the thread's stack and crashes
 * the process. All the patterns split where whitespace or digits begin or end, and where letters
 * end, except before an apostrophe or a combining mark.
 */
final class LongWords {
    private LongWords() {}

    private enum CharClass {
        SPACE,
        DIGIT,
        LETTER,
        OTHER
    }

    /** The length of the longest word. */
    static int maxLength(String text) {
        int longest = 0;
        int start = 0;
        for (int end = wordEnd(text, start); start < text.length(); end = wordEnd(text, start)) {
            longest = Math.max(longest, end - start);
            start = end;
        }
        return longest;
    }

    /** Splits the text inside words longer than the given length, and nowhere else. */
    static List<String> split(String text, int maxChars) {
        List<String> parts = new ArrayList<>();
        int partStart = 0;
        int start = 0;
        for (int end = wordEnd(text, start); start < text.length(); end = wordEnd(text, start)) {
            while (end - start > maxChars) {
                start += maxChars;
                if (Character.isLowSurrogate(text.charAt(start))) {
                    start--;
                }
                parts.add(text.substring(partStart, start));
                partStart = start;
            }
            start = end;
        }
        parts.add(text.substring(partStart));
        return parts;
    }

    /** The end of the word that begins at {@code start}. */
    private static int wordEnd(String text, int start) {
        if (start >= text.length()) {
            return text.length();
        }
        CharClass previous = classify(text.codePointAt(start));
        int index = start + Character.charCount(text.codePointAt(start));
        while (index < text.length()) {
            int codePoint = text.codePointAt(index);
            CharClass charClass = classify(codePoint);
            boolean isBoundary =
                    charClass != previous
                            && (charClass != CharClass.LETTER || previous != CharClass.OTHER)
                            && !isApostrophe(codePoint);
            if (isBoundary) {
                return index;
            }
            previous = charClass;
            index += Character.charCount(codePoint);
        }
        return index;
    }

    private static boolean isApostrophe(int codePoint) {
        return codePoint == '\'' || codePoint == '’';
    }

    private static CharClass classify(int codePoint) {
        if (Character.isWhitespace(codePoint) || Character.isSpaceChar(codePoint)) {
            return CharClass.SPACE;
        }
        return switch (Character.getType(codePoint)) {
            case Character.DECIMAL_DIGIT_NUMBER -> CharClass.DIGIT;
            case Character.UPPERCASE_LETTER,
                    Character.LOWERCASE_LETTER,
                    Character.TITLECASE_LETTER,
                    Character.MODIFIER_LETTER,
                    Character.OTHER_LETTER,
                    Character.NON_SPACING_MARK,
                    Character.COMBINING_SPACING_MARK,
                    Character.ENCLOSING_MARK ->
                    CharClass.LETTER;
            default -> CharClass.OTHER;
        };
    }
}
