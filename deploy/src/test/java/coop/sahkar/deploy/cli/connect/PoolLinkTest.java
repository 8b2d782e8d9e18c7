package coop.sahkar.deploy.cli.connect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PoolLinkTest {
    @ParameterizedTest
    @CsvSource({
        "pool.example.org, https://pool.example.org, true",
        "Pool.Example.org:8443/, https://pool.example.org:8443, true",
        "<https://pool.example.org/join>, https://pool.example.org, true",
        "https://pool.example.org/v1/, https://pool.example.org, true",
        "203.0.113.7, https://203.0.113.7, true",
        "localhost:7311, http://localhost:7311, true",
        "http://[::1]:7311, http://[::1]:7311, true",
        "http://pool.example.org, http://pool.example.org, false",
        "http://127.0.0.1.example.org, http://127.0.0.1.example.org, false"
    })
    void aUrlIsAcceptedAsPeopleTypeIt(String typed, String baseUrl, boolean secure) {
        PoolLink link = PoolLink.parse(typed);
        assertThat(link.type()).isEqualTo(PoolLink.Type.URL);
        assertThat(link.parts().baseUrl()).isEqualTo(baseUrl);
        assertThat(link.isSecure()).isEqualTo(secure);
    }

    @Test
    void aPartOfAnInvitationIsNotAUrl() {
        for (String part :
                List.of("a".repeat(22) + "." + "b".repeat(43), "https://pool.example.org/invite")) {
            assertThatThrownBy(() -> PoolLink.parse(part))
                    .isInstanceOf(IllegalArgumentException.class);
        }
    }
}
