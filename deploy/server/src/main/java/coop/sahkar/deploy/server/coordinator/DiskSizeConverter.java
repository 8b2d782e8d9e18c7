package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.donor.MemorySize;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Converts a size such as {@code 50G}, or {@code 0}, to bytes. */
final class DiskSizeConverter implements ITypeConverter<Long> {
    @Override
    public Long convert(String text) {
        try {
            return MemorySize.parseOrZero(text);
        } catch (IllegalArgumentException e) {
            throw new TypeConversionException(e.getMessage());
        }
    }
}
