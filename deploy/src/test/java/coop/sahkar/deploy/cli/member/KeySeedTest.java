package coop.sahkar.deploy.cli.member;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Locale;
import java.util.Random;
import org.junit.jupiter.api.Test;

class KeySeedTest {
    private static final KeySeed SEED = KeySeed.ofLinkSecret("AAECAwQFBgcICQoLDA0ODw");

    /** Members keep their codes for years. The values come from an independent implementation. */
    @Test
    void theCodeAndTheKeyOfASeedNeverChange() {
        assertThat(SEED.recoveryCode()).isEqualTo("000G-40R4-0M30-E209-185G-R38E-1YZ4-BJS6");
        assertThat(SEED.key().publicKey().id()).isEqualTo("5863f2456b0f34a7");
    }

    @Test
    void aCodeIsFoundHoweverItWasCopied() {
        Random random = new Random(1);
        for (int i = 0; i < 20; i++) {
            KeySeed seed = KeySeed.generate(random);
            String code = seed.recoveryCode();
            for (String copy :
                    List.of(
                            code.toLowerCase(Locale.ROOT).replace("-", " \r\n"),
                            code.replace('0', 'O').replace('1', 'l').replace('-', '\u2013'),
                            "\uFEFFThe code of asha is \"" + code + "\". Keep it secret.")) {
                assertThat(KeySeed.findRecoveryCode(copy).map(KeySeed::linkSecret))
                        .contains(seed.linkSecret());
            }
        }
    }

    @Test
    void everyWrongOrMissingCharacterIsNoticed() {
        String code = SEED.recoveryCode().replace("-", "");
        for (int i = 0; i < code.length(); i++) {
            for (String typo : List.of("", code.charAt(i) == 'X' ? "Y" : "X")) {
                assertThat(
                                KeySeed.findRecoveryCode(
                                        code.substring(0, i) + typo + code.substring(i + 1)))
                        .isEmpty();
            }
        }
    }
}
