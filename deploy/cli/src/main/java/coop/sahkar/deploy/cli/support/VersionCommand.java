package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.Release;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.proto.Limits;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Mixin;

/** {@code sahkar version}. */
@Command(
        name = "version",
        description = {"Print the versions of sahkar, its wire protocol and Java.", ""},
        footer = {"", "Example:", "  sahkar version"})
public final class VersionCommand extends Subcommand {
    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        output.print(
                out(),
                () ->
                        Json.object(
                                "sahkar",
                                Release.current().version(),
                                "build",
                                Release.current().buildId(),
                                "protocol",
                                Limits.PROTOCOL_VERSION,
                                "java",
                                Runtime.version().toString()),
                () -> String.join("\n", lines()));
        return ExitCode.OK;
    }

    private static List<String> lines() {
        return List.of(
                "sahkar " + Release.current(),
                "protocol " + Limits.PROTOCOL_VERSION,
                "java %s on %s %s"
                        .formatted(
                                Runtime.version(),
                                System.getProperty("os.name"),
                                System.getProperty("os.arch")));
    }

    /** Provides the same text for {@code sahkar --version}. */
    public static final class VersionProvider implements IVersionProvider {
        @Override
        public String[] getVersion() {
            return lines().toArray(String[]::new);
        }
    }
}
