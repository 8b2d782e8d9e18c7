package coop.sahkar.deploy.cli.prompt;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.catalog.Catalog;
import coop.sahkar.client.catalog.FreeProvider;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.model.HubModelResolver;
import coop.sahkar.deploy.cli.support.TimeSpan;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/**
 * Options for the providers to fall back to when the pool cannot serve a request, and for what the
 * caller allows them to do.
 */
final class FallbackOptions {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(5);

    @Option(
            names = "--fallback",
            paramLabel = "PROVIDER",
            split = ",",
            description = {
                "Use this provider when the pool cannot serve the request; several, separated by commas, are tried in order. Give a name from 'sahkar providers', alone or as NAME/MODEL, or the base URL of an OpenAI-compatible service as URL#MODEL.",
                "Keys come from the environment; for a URL, FALLBACK_API_KEY."
            })
    private List<String> fallbacks = List.of();

    @Option(
            names = "--fallback-after",
            paramLabel = "SECONDS",
            converter = TimeSpan.Seconds.class,
            description =
                    "Use a fallback provider when the pool makes no progress for this long, as when its workers sleep. Default: 15.")
    private @Nullable Integer fallbackSeconds;

    @Option(
            names = "--allow-training",
            description = "Allow fallback providers that may train on your data.")
    private boolean allowTraining;

    @Option(
            names = "--allow-continuing",
            description = "Let another provider continue a generation that failed midway.")
    private boolean allowContinuing;

    /** Whether a request may succeed without the pool, and so should not wait for it. */
    boolean hasProviders() {
        return !fallbacks.isEmpty();
    }

    /** A client and the model name to use with it. */
    record ClientAndModel(InferenceClient client, String model) {}

    /**
     * Builds a client for the pool and its fallbacks, if any.
     *
     * @param modelName the model; empty for the pool's only model
     * @param note receives progress messages while a hub model is published to the pool
     */
    ClientAndModel client(
            PoolOptions pool, ApiKeyOption key, String modelName, Consumer<String> note)
            throws InterruptedException {
        if (fallbacks.isEmpty()) {
            InferenceClient client = pool.client(key.value());
            try {
                return new ClientAndModel(client, resolveModel(modelName, pool, client, note));
            } catch (RuntimeException | InterruptedException e) {
                client.close();
                throw e;
            }
        }
        String model = modelName.isBlank() ? defaultModel(pool) : modelName;
        List<Provider> providers = new ArrayList<>();
        providers.add(
                PoolProvider.at(
                        PoolProvider.NAME,
                        pool.addresses(),
                        CONNECT_TIMEOUT,
                        pool.keyOrSaved(key.value()),
                        pool.transport()));
        fallbacks.forEach(spec -> providers.add(provider(spec, model)));
        Policy policy = allowTraining ? Policy.FALLBACK.allowTraining() : Policy.FALLBACK;
        try {
            InferenceClient.Builder client =
                    InferenceClient.builder()
                            .providers(providers.toArray(Provider[]::new))
                            .policy(allowContinuing ? policy.allowContinuing() : policy);
            if (fallbackSeconds != null) {
                client.fallbackAfter(Duration.ofSeconds(fallbackSeconds));
            }
            return new ClientAndModel(client.build(), model);
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--fallback: " + e.getMessage() + ".", e);
        }
    }

    private static String resolveModel(
            String modelName, PoolOptions pool, InferenceClient client, Consumer<String> note)
            throws InterruptedException {
        if (modelName.isBlank()) {
            return PoolCalls.defaultModel(client, pool);
        }
        return HubModelResolver.isHubName(modelName)
                ? HubModelResolver.resolve(modelName, pool, client, note)
                : modelName;
    }

    /**
     * The pool's only model; empty if the pool is unreachable, in which case the fallbacks use
     * their own models.
     */
    private static String defaultModel(PoolOptions pool) {
        try (InferenceClient client = pool.client()) {
            return PoolCalls.defaultModel(client, pool);
        } catch (InferenceException.Unreachable unreachable) {
            return "";
        }
    }

    private static Provider provider(String spec, String alias) {
        String[] aliases = alias.isEmpty() ? new String[0] : new String[] {alias};
        try {
            return spec.contains("://") ? fromUrl(spec, aliases) : fromCatalog(spec, aliases);
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--fallback: " + e.getMessage() + ".", e);
        }
    }

    private static Provider fromUrl(String spec, String[] aliases) {
        int hash = spec.indexOf('#');
        if (hash < 0 || hash == spec.length() - 1) {
            throw new IllegalArgumentException(
                    "%s names no model; write URL#MODEL".formatted(spec));
        }
        return OpenAiProvider.at(spec.substring(0, hash))
                .key(System.getenv().getOrDefault("FALLBACK_API_KEY", ""))
                .offers(Offer.of(spec.substring(hash + 1)).alias(aliases))
                .build();
    }

    private static Provider fromCatalog(String spec, String[] aliases) {
        int slash = spec.indexOf('/');
        String name = slash < 0 ? spec : spec.substring(0, slash);
        FreeProvider entry =
                Catalog.named(name)
                        .orElseThrow(() ->
                                new IllegalArgumentException(
                                        "there is no provider '%s'; there are %s"
                                                .formatted(
                                                        name,
                                                        Catalog.all().stream()
                                                                .map(FreeProvider::name)
                                                                .collect(
                                                                        Collectors.joining(
                                                                                ", ")))));
        String key = System.getenv().getOrDefault(entry.keyVariable(), "");
        if (key.isBlank()) {
            throw new IllegalArgumentException(
                    "%s needs an API key; set %s".formatted(name, entry.keyVariable()));
        }
        return entry.provider(key, slash < 0 ? "" : spec.substring(slash + 1), aliases);
    }
}
