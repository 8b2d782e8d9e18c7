package coop.sahkar.worker.store;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.web.WebClient;
import java.net.URI;
import java.net.URISyntaxException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Opens the sources that a model's list names. */
public final class Sources {
    private static final Logger LOG = LoggerFactory.getLogger(Sources.class);
    private static final int MAX_SOURCES = 64;

    private Sources() {}

    /**
     * What is wrong with an address, in a sentence; empty if a worker could fetch from it.
     *
     * @param address {@code sahkar://host:port}, {@code http://…} or {@code https://…}
     */
    public static Optional<String> problem(String address) {
        String wanted = "; it should read sahkar://host:port, http://… or https://…";
        if (address.length() > Limits.MAX_ENDPOINT) {
            return Optional.of("a source is longer than " + Limits.MAX_ENDPOINT + " characters");
        }
        try {
            URI uri = new URI(address);
            boolean web = "http".equals(uri.getScheme()) || "https".equals(uri.getScheme());
            boolean node = "sahkar".equals(uri.getScheme()) && uri.getPort() > 0;
            return (web || node) && uri.getHost() != null
                    ? Optional.empty()
                    : Optional.of("\"" + address + "\" is not a source" + wanted);
        } catch (URISyntaxException e) {
            return Optional.of("\"" + address + "\" is not a source" + wanted);
        }
    }

    /** What is wrong with an address of a model in several files; empty if nothing. */
    static Optional<String> partProblem(String address, int parts) {
        return parts == 1
                        || address.startsWith(WorkerSource.SCHEME)
                        || HttpSource.ofPart(address, parts, 0).isPresent()
                ? Optional.empty()
                : Optional.of(
                        "the model is in %d files, and \"%s\" does not end as their names do: -00001-of-%05d.gguf"
                                .formatted(parts, address, parts));
    }

    /**
     * Opens those that can be used; the others are logged.
     *
     * @param partBytes how long each of the published files is
     */
    static List<Source> open(
            List<String> addresses,
            List<Long> partBytes,
            FetchPolicy policy,
            Transport transport,
            Time time) {
        List<Source> opened = new ArrayList<>();
        for (String address : addresses.stream().distinct().limit(MAX_SOURCES).toList()) {
            Optional<String> problem = problem(address);
            if (problem.isPresent()) {
                LOG.warn("{}; it is left out", problem.get());
            } else if (address.startsWith(WorkerSource.SCHEME)) {
                opened.add(new WorkerSource(address, policy.stallMillis(), transport, time));
            } else {
                openWeb(address, partBytes, policy, time).ifPresent(opened::add);
            }
        }
        return opened;
    }

    private static Optional<Source> openWeb(
            String address, List<Long> partBytes, FetchPolicy policy, Time time) {
        try {
            WebClient web =
                    WebClient.of(
                            System.getenv(), Duration.ofMillis(time.stretch(policy.stallMillis())));
            return Optional.of(new HttpSource(address, partBytes, web, policy.stallMillis(), time));
        } catch (IllegalArgumentException e) {
            LOG.warn("{} is left out: {}", address, e.getMessage());
            return Optional.empty();
        }
    }
}
