package coop.sahkar.deploy.cli.connect;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** {@link PoolOptions} plus {@code --data}, for commands that have no data folder of their own. */
public final class PoolDataOptions extends PoolOptions {
    @Option(
            names = "--data",
            paramLabel = "DIR",
            description =
                    "Data folder of this machine's coordinator or worker; it provides the pool's address, a certificate and an operator key. Default: ~/.local/share/sahkar.")
    private @Nullable Path folder;

    @Override
    public @Nullable Path data() {
        return folder;
    }
}
