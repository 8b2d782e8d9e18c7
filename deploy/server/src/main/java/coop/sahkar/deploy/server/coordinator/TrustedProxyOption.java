package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import java.util.List;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The {@code --trusted-proxy} option. */
final class TrustedProxyOption {
    private static final String NONE = "none";

    @Option(
            names = "--trusted-proxy",
            paramLabel = "ADDRESS",
            split = ",",
            converter = Validator.class,
            description = {
                "IP addresses or CIDR ranges from which your reverse proxy connects, such as 127.0.0.1 or 10.0.0.0/24. Rate limits then apply to the caller that it names in X-Forwarded-For. 'none' trusts no proxy.",
                "Default: none."
            })
    private List<String> values = List.of();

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

    TrustedProxies proxies() {
        return TrustedProxies.parse(List.of(String.join(",", values).split(",")));
    }
}
