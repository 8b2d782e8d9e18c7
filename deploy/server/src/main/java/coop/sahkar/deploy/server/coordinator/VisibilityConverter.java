package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.coordinator.gateway.page.PageVisibility;
import java.util.Locale;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses the value of {@code --public-visibility}. */
final class VisibilityConverter implements ITypeConverter<PageVisibility> {
    @Override
    public PageVisibility convert(String text) {
        return switch (text.toLowerCase(Locale.ROOT)) {
            case "none", "nothing" -> PageVisibility.NOTHING;
            case "anonymized", "pool" -> PageVisibility.POOL;
            case "names" -> PageVisibility.NAMES;
            default ->
                    throw new TypeConversionException(
                            "'%s' is not one of none, anonymized, names".formatted(text));
        };
    }
}
