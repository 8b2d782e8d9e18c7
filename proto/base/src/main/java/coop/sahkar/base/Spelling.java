package coop.sahkar.base;

import java.util.Comparator;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** Finds the word that a misspelt one probably means. */
public final class Spelling {
    /** A suggestion may differ from the input by one edit per this many letters. */
    private static final int LETTERS_PER_TYPO = 3;

    private Spelling() {}

    /** The closest known word that starts with the input or differs from it by a few typos. */
    public static Optional<String> nearest(String typed, Stream<String> known) {
        String word = typed.toLowerCase(Locale.ROOT);
        int letters = word.replace("-", "").length();
        return known.filter(
                        candidate -> editDistance(word, candidate) <= letters / LETTERS_PER_TYPO)
                .min(Comparator.comparingInt(candidate -> editDistance(word, candidate)));
    }

    /**
     * The edit distance, counting insertions, deletions, substitutions and transpositions; 0 if the
     * input is a long enough prefix.
     */
    private static int editDistance(String typed, String candidate) {
        if (typed.length() >= LETTERS_PER_TYPO && candidate.startsWith(typed)) {
            return 0;
        }
        int[][] distance = new int[typed.length() + 1][candidate.length() + 1];
        for (int i = 0; i <= typed.length(); i++) {
            for (int j = 0; j <= candidate.length(); j++) {
                if (i == 0 || j == 0) {
                    distance[i][j] = i + j;
                    continue;
                }
                int substitutionCost = typed.charAt(i - 1) == candidate.charAt(j - 1) ? 0 : 1;
                int insertOrDelete = Math.min(distance[i - 1][j], distance[i][j - 1]) + 1;
                distance[i][j] =
                        Math.min(insertOrDelete, distance[i - 1][j - 1] + substitutionCost);
                if (i > 1
                        && j > 1
                        && typed.charAt(i - 1) == candidate.charAt(j - 2)
                        && typed.charAt(i - 2) == candidate.charAt(j - 1)) {
                    distance[i][j] = Math.min(distance[i][j], distance[i - 2][j - 2] + 1);
                }
            }
        }
        return distance[typed.length()][candidate.length()];
    }
}
