package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Tier;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What a coordinator prints once it is ready.
 *
 * @param id the coordinator's id
 * @param endpoints its addresses, with the bound port
 * @param access the pool's access policy
 * @param folder its data folder
 */
public record Banner(String id, GatewayEndpoints endpoints, AccessPolicy access, Path folder) {
    /** The lines for a coordinator without a public name. */
    List<String> lines(String url, NodeMembership membership) {
        List<String> lines = new ArrayList<>();
        lines.add("Coordinator '%s' is ready at %s".formatted(id, url));
        lines.add("  OpenAI API   %s/v1".formatted(url));
        lines.add("  Ollama API   " + url);
        if (membership.hasCertificate()) {
            lines.add("  encryption   " + membership.describe());
        }
        lines.add("  data         " + folder);
        return lines;
    }

    /**
     * The lines for a public pool.
     *
     * @param founderLink the invitation for the first operator; empty if there is none
     * @param hasOperator whether the pool has an operator account
     * @param hasModels whether a model has been published
     */
    List<String> publicLines(
            PublicAddress address,
            Optional<String> founderLink,
            boolean hasOperator,
            boolean hasModels) {
        List<String> lines = new ArrayList<>();
        lines.add("Coordinator '%s' is ready at %s".formatted(id, address.url()));
        lines.add("  OpenAI API   %s/v1".formatted(address.url()));
        lines.add(
                "  listening    %s; TCP port %d must be reachable from outside"
                        .formatted(endpoints.listen(), address.port()));
        lines.add("  access       " + (access.anonymous() ? "everyone" : "with an API key only"));
        lines.add(
                "  sign-up      "
                        + (access.openSignup()
                                ? "open to anyone, as a guest; 'sahkar people' lists the accounts"
                                : "by invitation; to open it to anyone: sahkar policy set signup.open=on"));
        lines.add("  data         " + folder);
        founderLink.ifPresent(link ->
                lines.addAll(
                        List.of(
                                "",
                                "Open this link to create your operator account. It works once; do not share it:",
                                "  " + link)));
        if (founderLink.isEmpty() && !hasOperator) {
            lines.add("");
            lines.add("To create your operator account, run: sahkar invite --role operator");
        }
        if (!hasModels) {
            lines.add("");
            lines.add("Next, in another terminal:");
            lines.add("  sahkar publish MODEL.gguf   add a model");
            lines.add("  sahkar invite               create a link for members and donors");
            lines.add("  sahkar doctor               check the name, port and certificate");
        }
        return lines;
    }

    /**
     * Whether systemd logs the output, which must then contain no invitation. Some desktops pass
     * the variable on to their terminals.
     */
    public static boolean goesToJournal(Map<String, String> environment) {
        return environment.containsKey("JOURNAL_STREAM") && !StandardStreams.isStderrTerminal();
    }

    /**
     * A warning if callers on other machines can use the pool without a key, unless a public pool
     * admits them within limits.
     */
    Optional<String> openPoolWarning() {
        boolean reachable = endpoints.isAdvertisedExplicitly() || !endpoints.listen().isLoopback();
        if (!access.anonymous() || !reachable || advertisesLoopbackOnly()) {
            return Optional.empty();
        }
        boolean unlimited =
                access.tier(AccessPolicy.ANONYMOUS).equals(Tier.unlimited(AccessPolicy.ANONYMOUS));
        if (!unlimited && (access.openSignup() || endpoints.publicAddress() != null)) {
            return Optional.empty();
        }
        return Optional.of(
                "Warning: anyone who can reach this address can use the pool without an API key%s. To require one: sahkar policy set anonymous=off"
                        .formatted(unlimited ? " and without limits" : ""));
    }

    private boolean advertisesLoopbackOnly() {
        return endpoints.listen().isLoopback()
                && endpoints.advertised().stream().allMatch(Endpoint::isLoopbackLiteral);
    }
}
