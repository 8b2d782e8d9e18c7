package coop.sahkar.proto.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class InvitationLinkTest {
    private static final InvitationLink LINK =
            new InvitationLink(
                    "https://pool.example.org:8443",
                    "-" + "s".repeat(20) + "Q",
                    "_" + "p".repeat(41) + "A");

    @ParameterizedTest
    @ValueSource(
            strings = {
                "%s",
                "  %s\r\n",
                "\"%s\"",
                "\u201C%s\u201D",
                "<%s>",
                "%s.",
                "(%s),",
                "Join us: %s! See you",
                "%s\u200B"
            })
    void readsPastedLinks(String form) {
        assertThat(InvitationLink.parse(form.formatted(LINK.text()))).isEqualTo(LINK);
        assertThat(InvitationLink.fragmentOf(form.formatted(LINK.text())))
                .isEqualTo(LINK.fragment());
    }

    @Test
    void readsWrappedLinksAndFragmentsWithPunctuation() {
        String text = LINK.text();
        assertThat(InvitationLink.parse(text.substring(0, 72) + "\n> " + text.substring(72)))
                .isEqualTo(LINK);
        for (String suffix : List.of("", ".", ").", "%22", "%20")) {
            assertThat(InvitationLink.fragmentOf(LINK.fragment() + suffix))
                    .isEqualTo(LINK.fragment());
        }
    }

    @Test
    void rejectsIncompleteLinksWithoutQuotingThem() {
        String text = LINK.text();
        for (String broken :
                List.of(
                        text.substring(0, text.length() - 1),
                        text + "x",
                        text.substring(0, text.lastIndexOf('.')),
                        LINK.baseUrl() + "/invite")) {
            assertThatThrownBy(() -> InvitationLink.parse(broken))
                    .hasMessageContaining("incomplete")
                    .hasMessageNotContaining(LINK.secret());
        }
        assertThat(LINK.toString()).doesNotContain(LINK.secret());
    }

    @Test
    void readsLinksThatMailServicesAndChatAppsHaveRewritten() {
        String escaped = URLEncoder.encode(LINK.text(), StandardCharsets.UTF_8);
        for (String rewritten :
                List.of(
                        LINK.text().replace("#", "%23"),
                        LINK.text().replace("#", "?fbclid=IwAR3&utm_source=x#"),
                        "https://checker.example.com/?url=" + escaped + "&data=05%7C02",
                        "https://checker.example.com/url?q="
                                + escaped.replace("%", "%25")
                                + "&sa=D")) {
            assertThat(InvitationLink.parse(rewritten)).as(rewritten).isEqualTo(LINK);
        }
    }
}
