package coop.sahkar.proto.tls;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.ManualTime;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class RenewalTest {
    private static final Duration LIFETIME = Duration.ofDays(30);

    @Test
    void failedRenewalsBackOffAndASuccessResetsTheBackoff() throws Exception {
        try (ManualTime time = new ManualTime()) {
            var authority =
                    CertificateAuthority.create("coop", time.unixMillis(), new SecureRandom());
            NodeTls tls = new NodeTls(issue(authority, time), time::unixMillis);
            time.jump(LIFETIME);
            List<Long> attempts = new CopyOnWriteArrayList<>();
            AtomicReference<@Nullable Credentials> offered = new AtomicReference<>();
            Renewal.Source source =
                    old -> {
                        attempts.add(time.unixMillis());
                        Credentials renewed = offered.getAndSet(null);
                        if (renewed == null) {
                            throw new IdentityException("no coordinator is reachable");
                        }
                        return renewed;
                    };
            Renewal renewal = Renewal.start(tls, source, time);
            try (renewal) {
                time.awaitScheduled(1); // the first attempt has failed
                time.advance(Duration.ofSeconds(183));
                assertThat(secondsSinceFirst(attempts))
                        .containsExactly(0L, 1L, 3L, 7L, 15L, 31L, 63L, 123L, 183L);

                Credentials renewed = issue(authority, time);
                offered.set(renewed);
                time.advance(Duration.ofMinutes(1));
                assertThat(tls.credentials()).isSameAs(renewed);

                attempts.clear();
                time.jump(LIFETIME);
                time.advance(Duration.ofSeconds(3));
                assertThat(secondsSinceFirst(attempts)).containsExactly(0L, 1L, 3L);
            }
        }
    }

    @Test
    void aCertificateFromAWrongFutureDateIsRenewed() throws Exception {
        try (ManualTime time = new ManualTime();
                ManualTime future = new ManualTime()) {
            var authority =
                    CertificateAuthority.create("coop", time.unixMillis(), new SecureRandom());
            future.jump(LIFETIME);
            NodeTls tls = new NodeTls(issue(authority, future), time::unixMillis);
            Credentials renewed = issue(authority, time);
            Renewal renewal = Renewal.start(tls, old -> renewed, time);
            try (renewal) {
                time.awaitScheduled(1); // the first check has run
                assertThat(tls.credentials()).isSameAs(renewed);
            }
        }
    }

    private static List<Long> secondsSinceFirst(List<Long> unixMillis) {
        return unixMillis.stream().map(at -> (at - unixMillis.get(0)) / 1_000).toList();
    }

    private static Credentials issue(CertificateAuthority authority, ManualTime time)
            throws GeneralSecurityException {
        KeyPair pair = Credentials.newKey();
        NodeName name = new NodeName("coop", Role.WORKER, "w1", 1);
        return Credentials.of(
                pair.getPrivate(),
                authority.issue(
                        name, pair.getPublic(), List.of(), time.unixMillis(), LIFETIME.toMillis()),
                authority.certificate());
    }
}
