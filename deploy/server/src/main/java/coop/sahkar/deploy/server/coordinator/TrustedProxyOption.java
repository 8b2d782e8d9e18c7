package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The {@code --trusted-proxy} option, which is saved in the data folder for later starts. */
final class TrustedProxyOption {
    private static final String FILE_NAME = "trusted-proxies";
    private static final String NONE = "none";

    @Option(
            names = "--trusted-proxy",
            paramLabel = "ADDRESS",
            split = ",",
            converter = Validator.class,
            description = {
                "IP addresses or CIDR ranges from which your reverse proxy connects, such as 127.0.0.1 or 10.0.0.0/24. Rate limits then apply to the caller that it names in X-Forwarded-For. 'none' trusts no proxy.",
                "Default: the previous ones, initially none."
            })
    private @Nullable List<String> values;

    /** Rejects a bad value while the command line is parsed, before anything is created. */
    static final class Validator implements ITypeConverter<String> {
        @Override
        public String convert(String value) {
            if (value.strip().equalsIgnoreCase(NONE)) {
                return "";
            }
            try {
                return TrustedProxies.parse(List.of(value)).toString();
            } catch (IllegalArgumentException e) {
                throw new TypeConversionException(e.getMessage());
            }
        }
    }

    /**
     * Returns the proxies from the command line and saves them, or else returns the saved ones.
     *
     * @param folder the coordinator's data folder
     */
    TrustedProxies resolve(Path folder) {
        Path file = folder.resolve(FILE_NAME);
        try {
            if (values == null) {
                return Files.exists(file) ? parse(Files.readString(file)) : TrustedProxies.NONE;
            }
            TrustedProxies proxies = parse(String.join(",", values));
            AtomicFiles.write(file, (proxies + "\n").getBytes(StandardCharsets.UTF_8));
            return proxies;
        } catch (IOException | IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s, which lists the trusted proxies, cannot be used (%s); delete it and specify --trusted-proxy."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    private static TrustedProxies parse(String list) {
        return TrustedProxies.parse(List.of(list.split(",")));
    }
}
