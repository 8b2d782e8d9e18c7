package coop.sahkar.governance.reply;

import static com.fasterxml.jackson.annotation.JsonInclude.Include.NON_ABSENT;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.util.List;
import java.util.Optional;

/** The replies that describe a pool and its health to anyone. */
public final class PoolReplies {
    private PoolReplies() {}

    /** {@code GET /v1/about}. */
    public record About(
            String object,
            String name,
            boolean named,
            String description,
            String contact,
            String baseUrl,
            boolean home,
            boolean openSignup,
            String terms,
            String notice,
            boolean lockdown,
            boolean guestsServe,
            int guestIdleDays,
            int guestMachines,
            boolean keyRequired,
            List<String> coordinators,
            Optional<String> caCertificate) {}

    /** {@code GET /health/ready}; {@code pool} is the SHA-256 of the CA's public key. */
    public record Health(
            String status,
            List<String> reasons,
            @JsonInclude(NON_ABSENT) Optional<String> pool,
            String coordinator,
            Optional<String> leader,
            long generation,
            long workersPresent,
            long modelsReady,
            int modelsPublished) {}

    /** {@code GET /health/certificate}. */
    public record PublicCertificate(
            String source, boolean trusted, Optional<Long> expiresAt, Optional<String> problem) {}

    /** {@code GET /health/reachability}. */
    public record Reachability(
            boolean tunnel, @JsonInclude(NON_ABSENT) Optional<Long> secondsSinceContact) {}

    /** {@code GET /v1/installer}. */
    public record Installer(
            String version,
            @JsonInclude(NON_ABSENT) Optional<String> mavenVersion,
            List<String> platforms,
            @JsonUnwrapped InstallCommands commands,
            @JsonInclude(NON_ABSENT) Optional<InstallCommands> lan) {}

    /** The lines that install a worker, with the placeholder <code>{token}</code>. */
    public record InstallCommands(String sh, String powershell) {}
}
