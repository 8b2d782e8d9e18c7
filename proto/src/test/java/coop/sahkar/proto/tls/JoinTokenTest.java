package coop.sahkar.proto.tls;

import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class JoinTokenTest {
    /** An illegal character, an impossible length, and Base64 that is not a token. */
    @ParameterizedTest
    @ValueSource(strings = {"ab*d", "abcde", "____"})
    void aDamagedTokenIsReportedAsMalformed(String content) {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> JoinToken.parse(JoinToken.PREFIX + content))
                .withMessage("the join token is malformed");
    }
}
