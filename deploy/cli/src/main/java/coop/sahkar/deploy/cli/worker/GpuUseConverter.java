package coop.sahkar.deploy.cli.worker;

import coop.sahkar.worker.agent.config.GpuOffload;
import java.util.Locale;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses {@code off}, {@code auto} or a number of layers. */
final class GpuUseConverter implements ITypeConverter<GpuOffload> {
    @Override
    public GpuOffload convert(String text) {
        try {
            return GpuOffload.parse(text.strip().toLowerCase(Locale.ROOT));
        } catch (IllegalArgumentException e) {
            throw new TypeConversionException(String.valueOf(e.getMessage()));
        }
    }
}
