package coop.sahkar.deploy.cli.prompt;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.catalog.Catalog;
import coop.sahkar.client.catalog.Fact;
import coop.sahkar.client.catalog.FreeProvider;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.Table;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code sahkar providers}. */
@Command(
        name = "providers",
        description = {
            "List free fallback providers, or check your keys for them.",
            "",
            "Each fact is as of the date recorded with it; '?' marks facts that were not verified on the provider's own pages. Free offers change without notice.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar providers",
            "  sahkar providers --json | jq -r '.[] | .name + \" \" + .limits.source'",
            "  GROQ_API_KEY=gsk_... sahkar providers check"
        })
public final class ProvidersCommand extends Subcommand {
    enum Action {
        @ActionHelp("List the providers and their limits.")
        LIST,
        @ActionHelp("Test each provider whose key is in the environment.")
        CHECK
    }

    @Parameters(paramLabel = "ACTION", arity = "0..1", defaultValue = "list")
    private Action action = Action.LIST;

    @Mixin private OutputOption output = new OutputOption();

    private record CheckResult(FreeProvider provider, boolean failed, String result) {}

    @Override
    public Integer call() {
        return switch (action) {
            case LIST -> list();
            case CHECK -> check();
        };
    }

    private int list() {
        List<FreeProvider> providers = Catalog.all();
        output.print(
                out(),
                () -> providers.stream().map(ProvidersCommand::fields).toList(),
                () -> table(providers));
        return ExitCode.OK;
    }

    private static Table table(List<FreeProvider> providers) {
        Table table = new Table("NAME", "KEY", "TRAINS", "CONTEXT", "FREE LIMITS");
        for (FreeProvider provider : providers) {
            table.row(
                    provider.name(),
                    provider.keyVariable(),
                    formatFact(provider.training()),
                    provider.context().value().equals("0") ? "-" : formatFact(provider.context()),
                    formatFact(provider.limits()));
        }
        return table;
    }

    private static String formatFact(Fact fact) {
        boolean unmarked = fact.verified() || fact.value().equals("unknown");
        return fact.value() + (unmarked ? "" : "?");
    }

    private int check() {
        List<CheckResult> results = new ArrayList<>();
        for (FreeProvider provider : Catalog.all()) {
            results.add(check(provider, System.getenv()));
        }
        Table table = new Table("NAME", "RESULT");
        results.forEach(c -> table.row(c.provider.name(), c.result));
        output.print(
                out(),
                () ->
                        results.stream()
                                .map(c ->
                                        Json.object("name", c.provider.name(), "result", c.result))
                                .toList(),
                () -> table);
        return results.stream().anyMatch(CheckResult::failed) ? ExitCode.FAILED : ExitCode.OK;
    }

    private static CheckResult check(FreeProvider entry, Map<String, String> environment) {
        String key = environment.getOrDefault(entry.keyVariable(), "");
        if (key.isBlank()) {
            return new CheckResult(entry, false, "no key; set " + entry.keyVariable());
        }
        try (Provider provider = entry.provider(key, "")) {
            List<String> models = provider.modelNames();
            return new CheckResult(entry, false, "opens, with %d models".formatted(models.size()));
        } catch (InferenceException e) {
            return new CheckResult(entry, true, String.valueOf(e.getMessage()));
        }
    }

    private static Map<String, Object> fields(FreeProvider provider) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("name", provider.name());
        fields.put("title", provider.title());
        fields.put("key_variable", provider.keyVariable());
        fields.put("base_url", fact(provider.baseUrl()));
        fields.put("model", fact(provider.model()));
        fields.put("context_tokens", fact(provider.context()));
        fields.put("limits", fact(provider.limits()));
        fields.put("retention", fact(provider.retention()));
        fields.put("training", fact(provider.training()));
        return fields;
    }

    private static Map<String, Object> fact(Fact fact) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("value", fact.value());
        fields.put("source", fact.source());
        fields.put("date", fact.date().toString());
        fields.put("verified", fact.verified());
        fields.put("note", fact.note());
        return fields;
    }
}
