package coop.sahkar.coordinator.accounts;

import com.google.common.base.Suppliers;
import com.google.common.cache.CacheBuilder;
import com.google.common.cache.CacheLoader;
import com.google.common.cache.LoadingCache;
import com.ibm.icu.text.SpoofChecker;
import com.ibm.icu.text.Transliterator;
import coop.sahkar.coordinator.state.rules.GuestRules;
import coop.sahkar.governance.AccountIndex;
import coop.sahkar.governance.AccountRegistry;
import java.text.Normalizer;
import java.util.Collections;
import java.util.Locale;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Converts names as people type them to account names, which are ASCII because the ledger and
 * released workers require it, and finds names that look alike. The state machine must not use
 * this: ICU's results change with its version.
 */
final class AccountNames {
    private static final int MAX_INPUT_CHARS = 200;

    private static final Pattern INDIC = Pattern.compile("[\\u0900-\\u0D7F]+");
    private static final Pattern UNCONVERTED = Pattern.compile("[\\p{L}\\p{M}&&\\P{ASCII}]");

    /** From ISO 15919 to the spelling that Indian names have in English. */
    private static final String INDIC_RULES =
            """
            \\u0972 > \\u090F; \\u0945 > \\u0947; \\u093C > ;
            $consonant = [\\u0915-\\u0939];
            [^\\u094D] { ($consonant) } [^\\u0900-\\u0965] > $1 \\u094D;
            ::Any-Latin;
            c > ch; ś > sh; ṣ > sh; r̥ > ri; ṁ > n; m̐ > n;
            """;

    // Loading these takes a second, and most names are ASCII.
    private static final Supplier<Transliterator> FROM_INDIC =
            Suppliers.memoize(() ->
                    Transliterator.createFromRules("Indic", INDIC_RULES, Transliterator.FORWARD));
    private static final Supplier<Transliterator> TO_ASCII =
            Suppliers.memoize(() ->
                    Transliterator.getInstance(
                            "Russian-Latin/BGN; Any-Latin; Latin-ASCII; [[:Mn:][:Lm:]] Remove"));
    private static final SpoofChecker CONFUSABLES = new SpoofChecker.Builder().build();

    private static final LoadingCache<String, Set<String>> READINGS =
            CacheBuilder.newBuilder()
                    .maximumSize(GuestRules.MAX_GUESTS)
                    .build(CacheLoader.from(AccountNames::computeReadings));

    private AccountNames() {}

    /**
     * Returns {@code asha-devi} for both "Asha Devi" and its Devanagari spelling. Symbols with no
     * ASCII form are kept, so that validation rejects the name.
     */
    static String normalize(String typed) {
        String bounded = typed.substring(0, Math.min(typed.length(), MAX_INPUT_CHARS));
        return transliterate(bounded.replaceAll("\\p{Cf}", ""))
                .toLowerCase(Locale.ROOT)
                .replaceAll("['\"`]", "")
                .strip()
                .replaceAll("[.,]?\\s+", "-")
                .replaceAll("^@|\\.$", "");
    }

    private static String transliterate(String text) {
        if (text.matches("\\p{ASCII}*")) {
            return text;
        }
        String latin =
                INDIC.matcher(Normalizer.normalize(text, Normalizer.Form.NFKC))
                        .replaceAll(word ->
                                Matcher.quoteReplacement(
                                        FROM_INDIC.get().transliterate(word.group())));
        // ICU lacks some scripts. Their letters are named like KHMER LETTER KA.
        return UNCONVERTED
                .matcher(TO_ASCII.get().transliterate(latin))
                .replaceAll(letter ->
                        Character.getName(letter.group().codePointAt(0)).replaceFirst(".* ", ""));
    }

    /** Returns the {@link AccountIndex#skeleton} of how a name sounds, and of how it looks. */
    static Set<String> readings(String name) {
        return READINGS.getUnchecked(name.substring(0, Math.min(name.length(), MAX_INPUT_CHARS)));
    }

    private static Set<String> computeReadings(String name) {
        return Stream.of(name, CONFUSABLES.getSkeleton(name))
                .map(text -> AccountIndex.skeleton(normalize(text)))
                .filter(reading -> !reading.isEmpty())
                .collect(Collectors.toUnmodifiableSet());
    }

    /** True if a name can pass for the public name of another account than this one. */
    static boolean resemblesPublicName(AccountRegistry registry, String name, String accountId) {
        return registry.accounts().values().stream()
                .filter(other -> !other.profile().publicName().isEmpty())
                .filter(other -> !other.id().equals(accountId))
                .anyMatch(other ->
                        !Collections.disjoint(
                                readings(name), readings(other.profile().publicName())));
    }
}
