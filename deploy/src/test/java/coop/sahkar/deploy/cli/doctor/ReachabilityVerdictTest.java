package coop.sahkar.deploy.cli.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.governance.reply.PoolReplies.Reachability;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ReachabilityVerdictTest {
    @ParameterizedTest
    @CsvSource(
            textBlock =
                    """
                    # tunnel, private, responds, seconds, confirmed, text
                    false, false, false,      , false, no connection has come
                    false, false, true,       , false, no connection has come
                    false, false, false,   300, true,  as is usual behind the same router
                    false, false, false,   301, false, came 5 min ago. From another network
                    false, false, true,  86400, true,  came 24 h ago
                    false, false, true,  86401, false, Not checked
                    false, true,  true,       , false, only from the same network
                    false, true,  true,     10, true,  came 10 s ago
                    false, true,  true,   3600, false, Not checked
                    true,  false, true,      0, true,  Friends can reach this pool:
                    true,  false, false,     0, false, Start the tunnel
                    true,  true,  true,      0, false, only from the same network
                    """)
    void onlyARecentConnectionOutweighsAFailureFromInside(
            boolean tunnel,
            boolean isPrivate,
            boolean responds,
            @Nullable Long seconds,
            boolean confirmed,
            String text) {
        Reachability contact = new Reachability(tunnel, Optional.ofNullable(seconds));

        ReachabilityVerdict verdict =
                ReachabilityVerdict.of("https://pool.test", isPrivate, responds, contact);

        assertThat(verdict.text()).contains(text);
        assertThat(verdict.confirmed()).isEqualTo(confirmed);
    }
}
