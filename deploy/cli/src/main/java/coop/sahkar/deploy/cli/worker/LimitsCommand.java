package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.Limit;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.donor.page.WorkerPage;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code sahkar limits}. */
@Command(
        name = "limits",
        description = {
            "Show or change what this machine lends, and when.",
            "",
            "Limits are remembered, and a running worker applies them at once. The value 'default' removes a limit.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar limits",
            "  sahkar limits --memory 8G --upload 10Mbit/s",
            "  sahkar limits --hours 10pm-7am --when-idle 10m --on-battery pause",
            "  sahkar limits --hours default",
            "",
            "Next steps: 'sahkar pause' pauses the worker now."
        })
@CommonOptions("--memory --vram --threads --disk --upload --hours --when-idle --models --name")
public final class LimitsCommand extends Subcommand {
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private LimitOptions limits = new LimitOptions();

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        WorkerFolder folder = new WorkerFolder(data.createFolder("worker"));
        Controls controls = folder.update(limits::applyTo);
        List<String> engine = folder.engine();
        output.print(out(), () -> fields(controls), () -> table(controls, !engine.isEmpty()));
        if (!engine.isEmpty()) {
            engine.forEach(this::note);
            controls.unusedWithEngine().ifPresent(this::note);
        }
        List<String> poolModels = folder.poolModels();
        controls.unmatchedModels(poolModels).forEach(this::note);
        if (poolModels.isEmpty()
                && (controls.isSet(Limit.MODELS) || controls.isSet(Limit.REFUSE_MODELS))) {
            note(
                    "The pool's models are not known yet; the worker reports a name that matches none.");
        }
        note(
                folder.workerPid().isEmpty()
                        ? "No worker is running; the limits apply when it starts."
                        : WorkerPage.savedUrl(folder.path())
                                .map(url -> "The worker's page: " + url)
                                .orElse("Restart the worker to apply the limits."));
        return ExitCode.OK;
    }

    /** Each limit as it was typed, or {@code default}, so that a program can set it again. */
    private static Map<String, String> fields(Controls controls) {
        Map<String, String> fields = new LinkedHashMap<>();
        for (Limit limit : Limit.values()) {
            fields.put(
                    limit.key().replace('-', '_'),
                    controls.isSet(limit) ? controls.text(limit) : "default");
        }
        return fields;
    }

    private static String table(Controls controls, boolean lendsEngine) {
        return Stream.of(Limit.values())
                .filter(limit -> !lendsEngine || limit.appliesToEngine() || controls.isSet(limit))
                .map(limit ->
                        "%-18s %s%s%n"
                                .formatted(
                                        "--" + limit.key(),
                                        controls.describe(limit),
                                        controls.isSet(limit) ? "" : " (default)"))
                .collect(Collectors.joining());
    }
}
