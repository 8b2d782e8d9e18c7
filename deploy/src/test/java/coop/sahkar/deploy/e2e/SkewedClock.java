package coop.sahkar.deploy.e2e;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.stream.Stream;

/** Skews the wall clock of child processes by preloading src/test/clock/offset.c. */
final class SkewedClock {
    private final Path offset;
    private final Path library;

    private SkewedClock(Path offset, Path library) {
        this.offset = offset;
        this.library = library;
    }

    /** Creates a clock with an offset of zero. Requires a C compiler. */
    static SkewedClock of(Path offset) throws IOException, InterruptedException {
        Path library =
                Preload.compile(
                        "clock/offset.c", offset.resolveSibling(offset.getFileName() + ".so"));
        SkewedClock clock = new SkewedClock(offset, library);
        Files.write(offset, new byte[Long.BYTES]);
        return clock;
    }

    void applyTo(ProcessBuilder process) {
        process.environment().put("LD_PRELOAD", library.toString());
        process.environment().put("CLOCK_OFFSET_FILE", offset.toString());
    }

    /** Wraps a command so that it runs on this clock. */
    List<String> wrap(List<String> command) {
        return Stream.concat(
                        Stream.of("env", "LD_PRELOAD=" + library, "CLOCK_OFFSET_FILE=" + offset),
                        command.stream())
                .toList();
    }

    /** Sets the offset from the real time, effective immediately. */
    void setOffset(long seconds) throws IOException {
        ByteBuffer bytes = ByteBuffer.allocate(Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        Files.write(offset, bytes.putLong(seconds).array(), StandardOpenOption.WRITE);
    }
}
