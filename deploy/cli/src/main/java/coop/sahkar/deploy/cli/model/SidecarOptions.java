package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import java.util.EnumMap;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that name or omit a model's projector and MTP file. */
final class SidecarOptions {
    @Option(
            names = "--mmproj",
            paramLabel = "FILE",
            description =
                    "The multimodal projector with which the model reads images: a GGUF file, or hf.co/USER/REPO/FILE.gguf. Default: the one beside the model, if it matches.")
    private @Nullable String projector;

    @Option(
            names = "--no-mmproj",
            description = "Publish the model without a projector, for text only.")
    private boolean withoutProjector;

    @Option(
            names = "--mtp",
            paramLabel = "FILE",
            description =
                    "The multi-token prediction block with which the model drafts tokens, if its own file has none: a GGUF file, or hf.co/USER/REPO/FILE.gguf. Default: the mtp-* file beside the model, if it matches.")
    private @Nullable String mtp;

    @Option(names = "--no-mtp", description = "Publish the model without a separate MTP file.")
    private boolean withoutMtp;

    boolean omitsProjector() {
        return withoutProjector;
    }

    /** For each kind that is not searched for, the named file; empty to omit it. */
    Map<SidecarKind, Optional<String>> choices() {
        if (projector != null && withoutProjector) {
            throw new CommandFailure(ExitCode.USAGE, "Use either --mmproj or --no-mmproj.");
        }
        if (mtp != null && withoutMtp) {
            throw new CommandFailure(ExitCode.USAGE, "Use either --mtp or --no-mtp.");
        }
        Map<SidecarKind, Optional<String>> choices = new EnumMap<>(SidecarKind.class);
        if (projector != null || withoutProjector) {
            choices.put(SidecarKind.PROJECTOR, Optional.ofNullable(projector));
        }
        if (mtp != null || withoutMtp) {
            choices.put(SidecarKind.MTP, Optional.ofNullable(mtp));
        }
        return choices;
    }
}
