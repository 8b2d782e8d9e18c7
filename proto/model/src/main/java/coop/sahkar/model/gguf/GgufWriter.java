package coop.sahkar.model.gguf;

import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;

/**
 * Writes a GGUF file from its layout: the header, then each tensor's data in order, through one
 * off-heap buffer. The file gets its final name only when it is complete.
 */
public final class GgufWriter {
    private static final int BUFFER_BYTES = 1 << 20;
    private static final String PARTIAL_SUFFIX = ".partial";

    private final GgufLayout layout;
    private final ProgressListener progress;
    private final ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES);
    private long writtenBytes;

    /** Supplies the data of the tensors being written. */
    @FunctionalInterface
    public interface TensorData {
        /**
         * Fills {@code destination} to its limit.
         *
         * @param index the tensor's index in the layout
         * @param offset offset within the tensor's data; parts are requested in order
         * @return {@code false}, without touching {@code destination}, if the whole tensor is zeros
         */
        boolean fill(int index, long offset, ByteBuffer destination) throws IOException;

        /** Called after a tensor's last part; may throw to reject the data. */
        default void finished(int index) throws IOException {}
    }

    private GgufWriter(GgufLayout layout, ProgressListener progress) {
        this.layout = layout;
        this.progress = progress;
    }

    /**
     * Writes the file and syncs it to disk. Runs of zeros become holes if the file system supports
     * sparse files.
     *
     * @throws IOException if the data cannot be read or written; {@code target} is then unchanged
     */
    public static void write(
            GgufLayout layout, TensorData data, Path target, ProgressListener progress)
            throws IOException {
        Path partial = target.resolveSibling(target.getFileName() + PARTIAL_SUFFIX);
        try {
            try (FileChannel channel =
                    FileChannel.open(
                            partial,
                            StandardOpenOption.CREATE,
                            StandardOpenOption.TRUNCATE_EXISTING,
                            StandardOpenOption.WRITE)) {
                new GgufWriter(layout, progress).write(channel, data);
            }
            DurableFiles.rename(partial, target);
        } finally {
            Files.deleteIfExists(partial);
        }
    }

    private void write(FileChannel channel, TensorData data) throws IOException {
        long begin = 0;
        for (ByteBuffer part : layout.header()) {
            int bytes = part.remaining();
            writeFully(channel, part, begin);
            begin += bytes;
        }
        List<GgufTensor> tensors = layout.tensors();
        for (int i = 0; i < tensors.size(); i++) {
            copy(channel, data, i, tensors.get(i));
            data.finished(i);
        }
        if (channel.size() < layout.fileBytes()) {
            writeFully(channel, ByteBuffer.allocate(1), layout.fileBytes() - 1);
        }
    }

    private void copy(FileChannel channel, TensorData data, int index, GgufTensor tensor)
            throws IOException {
        for (long offset = 0; offset < tensor.bytes(); ) {
            int part = (int) Math.min(BUFFER_BYTES, tensor.bytes() - offset);
            buffer.clear().limit(part);
            if (!data.fill(index, offset, buffer)) {
                report(tensor.bytes() - offset);
                return;
            }
            if (buffer.hasRemaining()) {
                throw new IOException("the data of " + tensor.name() + " is incomplete");
            }
            writeFully(channel, buffer.flip(), tensor.offset() + offset);
            offset += part;
            report(part);
        }
    }

    private void report(long bytes) {
        writtenBytes += bytes;
        progress.onProgress(writtenBytes, layout.fileBytes());
    }

    private static void writeFully(FileChannel channel, ByteBuffer bytes, long position)
            throws IOException {
        long offset = position;
        while (bytes.hasRemaining()) {
            offset += channel.write(bytes, offset);
        }
    }
}
