package coop.sahkar.coordinator.gateway.download;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.SortedMap;

/**
 * Writes reproducible ustar archives of regular files. Owners and times are fixed, so coordinators
 * with the same distribution serve the same bytes, and a download can resume at any of them.
 */
final class TarWriter {
    private static final int BLOCK_BYTES = 512;
    private static final int MAX_NAME_BYTES = 100;

    /** 2025-01-01. GNU tar warns about a time of 0. */
    private static final long MODIFIED_SECONDS = 1_735_689_600L;

    private static final int MODE_OFFSET = 100;
    private static final int CHECKSUM_OFFSET = 148;
    private static final int MAGIC_OFFSET = 257;

    private TarWriter() {}

    /**
     * Writes an archive, following symbolic links.
     *
     * @param files the files by their names in the archive
     * @return the total size of the files
     */
    static long write(SortedMap<String, Path> files, OutputStream out) throws IOException {
        long total = 0;
        for (var entry : files.entrySet()) {
            Path file = entry.getValue();
            long size = Files.size(file);
            out.write(header(entry.getKey(), size, Files.isExecutable(file)));
            if (Files.copy(file, out) != size) {
                throw new IOException(file + " changed while it was being packed");
            }
            out.write(new byte[Math.floorMod(-size, BLOCK_BYTES)]);
            total += size;
        }
        out.write(new byte[2 * BLOCK_BYTES]);
        return total;
    }

    private static byte[] header(String name, long size, boolean executable) throws IOException {
        if (name.getBytes(StandardCharsets.UTF_8).length > MAX_NAME_BYTES) {
            throw new IOException("the name %s is too long for a tar archive".formatted(name));
        }
        byte[] header = new byte[BLOCK_BYTES];
        put(header, 0, name);
        // Mode, user, group, size, time, a blank checksum, and the type of a regular file.
        String fields =
                String.join("\0", "0000%s", "0000000", "0000000", "%011o", "%011o", "        0");
        String mode = executable ? "755" : "644";
        put(header, MODE_OFFSET, String.format(Locale.ROOT, fields, mode, size, MODIFIED_SECONDS));
        put(header, MAGIC_OFFSET, "ustar\0" + "00");
        int checksum = 0;
        for (byte value : header) {
            checksum += Byte.toUnsignedInt(value);
        }
        put(header, CHECKSUM_OFFSET, String.format(Locale.ROOT, "%06o\0", checksum));
        return header;
    }

    private static void put(byte[] header, int offset, String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        System.arraycopy(bytes, 0, header, offset, bytes.length);
    }
}
