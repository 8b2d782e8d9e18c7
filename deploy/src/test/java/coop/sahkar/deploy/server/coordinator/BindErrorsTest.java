package coop.sahkar.deploy.server.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import org.junit.jupiter.api.Test;

class BindErrorsTest {
    @Test
    void leavingPort443IsSaidToCostThePublicCertificate() {
        assertThat(
                        BindErrors.explain(
                                new PublicAddress("pool.test", 443),
                                new Endpoint("0.0.0.0", 443),
                                "Permission denied"))
                .containsSubsequence(
                        "--public pool.test:8443", "no public certificate", "Forward port 443");
    }
}
