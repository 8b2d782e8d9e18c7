package coop.sahkar.verifier;

import coop.sahkar.proto.record.Merkle;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HexFormat;
import java.util.List;
import java.util.zip.CRC32C;

/** The leaf hashes of the verified entries, back to back. Locked while it is open. */
final class LeafFile implements AutoCloseable {
    private static final int BLOCK_LEAVES = 2048;

    private final FileChannel channel;
    private final CRC32C checksum = new CRC32C();
    private final ByteBuffer block = ByteBuffer.allocate(BLOCK_LEAVES * Merkle.HASH_BYTES).flip();
    private int blockStart;
    private int size;

    /** Opens or creates the file. Call {@link #truncate} before anything else. */
    LeafFile(Path file) throws IOException {
        channel =
                FileChannel.open(
                        file,
                        StandardOpenOption.CREATE,
                        StandardOpenOption.READ,
                        StandardOpenOption.WRITE);
        if (!tryLock()) {
            channel.close();
            throw new IOException("another 'sahkar record verify' is running there");
        }
    }

    private boolean tryLock() throws IOException {
        try {
            return channel.tryLock() != null;
        } catch (OverlappingFileLockException _) {
            return false;
        }
    }

    /** Keeps at most this many hashes, and computes their checksum. */
    void truncate(int maxSize) throws IOException {
        size = (int) Math.min(maxSize, channel.size() / Merkle.HASH_BYTES);
        channel.truncate(offset(size));
        checksum.reset();
        for (int start = 0; start < size; start += BLOCK_LEAVES) {
            load(start);
            checksum.update(block);
        }
        block.limit(0);
    }

    void append(List<byte[]> hashes) throws IOException {
        ByteBuffer bytes = ByteBuffer.allocate(hashes.size() * Merkle.HASH_BYTES);
        hashes.forEach(bytes::put);
        checksum.update(bytes.array());
        bytes.flip();
        while (bytes.hasRemaining()) {
            channel.write(bytes, offset(size) + bytes.position());
        }
        size += hashes.size();
    }

    /** Returns a hash in hex. Reading in ascending order is fast. */
    String get(int index) throws IOException {
        if (index < blockStart || offset(index - blockStart) >= block.limit()) {
            load(index);
        }
        int from = (index - blockStart) * Merkle.HASH_BYTES;
        return HexFormat.of().formatHex(block.array(), from, from + Merkle.HASH_BYTES);
    }

    private void load(int start) throws IOException {
        blockStart = start;
        block.clear().limit(Math.min(BLOCK_LEAVES, size - start) * Merkle.HASH_BYTES);
        while (block.hasRemaining()) {
            if (channel.read(block, offset(start) + block.position()) < 0) {
                throw new EOFException("the file of leaf hashes has shrunk");
            }
        }
        block.flip();
    }

    private static long offset(int index) {
        return (long) index * Merkle.HASH_BYTES;
    }

    int size() {
        return size;
    }

    long checksum() {
        return checksum.getValue();
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
