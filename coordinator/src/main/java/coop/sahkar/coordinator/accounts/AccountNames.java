package coop.sahkar.coordinator.accounts;

import java.text.Normalizer;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Converts names as people type them to account names, which are ASCII because the ledger and
 * released workers require it.
 */
final class AccountNames {
    private static final int MAX_INPUT_CHARS = 200;
    private static final char VIRAMA = '\u094D';
    private static final char NUKTA = '\u093C';

    private static final Map<Character, String> CONSONANTS =
            table(
                    "कk खkh गg घgh ङn चch छchh जj झjh ञn टt ठth डd ढdh णn तt थth दd धdh नn पp फph बb"
                            + " भbh मm यy रr लl ळl वv शsh षsh सs हh");
    private static final Map<Character, String> VOWEL_SIGNS =
            table("ाa िi ीi ुu ूu ृri ॅe ेe ैai ॉo ोo ौau");
    private static final Map<Character, String> OTHER_LETTERS =
            table(
                    "अa आa इi ईi उu ऊu ऋri एe ऐai ऑo ओo औau ंn ँn ःh ०0 १1 २2 ३3 ४4 ५5 ६6 ७7 ८8 ९9"
                            + " ßss æae œoe øo đd łl ıi");

    private AccountNames() {}

    /**
     * Returns {@code asha-devi} for both "Asha Devi" and its Devanagari spelling. Characters with
     * no ASCII form are kept, so that validation rejects the name.
     */
    static String normalize(String typed) {
        String bounded = typed.substring(0, Math.min(typed.length(), MAX_INPUT_CHARS));
        String plain =
                Normalizer.normalize(bounded, Normalizer.Form.NFKD)
                        .toLowerCase(Locale.ROOT)
                        .replaceAll("[\\u0300-\\u036F\\p{Cf}'\"\\u2018-\\u201D" + NUKTA + "]", "")
                        .strip();
        return transliterate(plain).replaceAll("[.,]?\\s+", "-").replaceAll("^@|\\.$", "");
    }

    private static String transliterate(String text) {
        StringBuilder latin = new StringBuilder();
        for (int i = 0; i < text.length(); i++) {
            char letter = text.charAt(i);
            String consonant = CONSONANTS.get(letter);
            if (consonant != null) {
                latin.append(consonant).append(hasInherentVowel(text, i) ? "a" : "");
            } else if (letter != VIRAMA) {
                latin.append(
                        VOWEL_SIGNS.getOrDefault(
                                letter,
                                OTHER_LETTERS.getOrDefault(letter, String.valueOf(letter))));
            }
        }
        return latin.toString();
    }

    /** The inherent vowel is silent at the end of a word, except after a consonant cluster. */
    private static boolean hasInherentVowel(String text, int index) {
        char next = index + 1 < text.length() ? text.charAt(index + 1) : ' ';
        if (next == VIRAMA || VOWEL_SIGNS.containsKey(next)) {
            return false;
        }
        return CONSONANTS.containsKey(next)
                || (OTHER_LETTERS.containsKey(next) && !Character.isDigit(next))
                || (index > 0 && text.charAt(index - 1) == VIRAMA);
    }

    /** Parses entries that each consist of one character and its Latin spelling. */
    private static Map<Character, String> table(String entries) {
        return Stream.of(entries.split(" ", -1))
                .collect(
                        Collectors.toUnmodifiableMap(
                                entry -> entry.charAt(0), entry -> entry.substring(1)));
    }
}
