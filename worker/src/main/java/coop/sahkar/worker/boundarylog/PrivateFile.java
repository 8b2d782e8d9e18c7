package coop.sahkar.worker.boundarylog;

import coop.sahkar.proto.tls.PrivateFiles;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.concurrent.atomic.AtomicLong;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * A page file that only this process can read. Each page is encrypted with AES-GCM under a key of
 * the file's own, which exists only in memory. The file has mode 600 and, where the OS allows, is
 * unlinked as soon as it is open, so it disappears however the process exits.
 *
 * <p>Every read and write is of one page: it starts at a multiple of {@link #PAGE_BYTES}, and a
 * page is read with the length that it was written with. On disk a page is its nonce, the
 * ciphertext and the tag, which also authenticates the offset.
 */
public final class PrivateFile implements PageFile {
    /** Size of one disk write; large enough for a row of the widest model. */
    public static final int PAGE_BYTES = 256 * 1024;

    private static final int KEY_BYTES = 32;
    private static final int NONCE_BYTES = 12;
    private static final int TAG_BYTES = 16;
    private static final int OVERHEAD_BYTES = NONCE_BYTES + TAG_BYTES;
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final String PREFIX = "rows-";

    private final FileChannel channel;
    private final SecretKeySpec key;
    private final AtomicLong pagesWritten = new AtomicLong();

    private PrivateFile(FileChannel channel) {
        this.channel = channel;
        byte[] secret = new byte[KEY_BYTES];
        RANDOM.nextBytes(secret);
        this.key = new SecretKeySpec(secret, "AES");
    }

    /** Creates the directory if needed and deletes files left by a crash. */
    public static void prepare(Path directory) throws IOException {
        Files.createDirectories(directory);
        if (Files.getFileAttributeView(directory, PosixFileAttributeView.class) != null) {
            Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx------"));
        }
        PrivateFiles.restrictAcl(directory);
        try (DirectoryStream<Path> leftovers = Files.newDirectoryStream(directory, PREFIX + "*")) {
            for (Path file : leftovers) {
                Files.delete(file);
            }
        }
    }

    public static PrivateFile create(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            prepare(directory); // a cleanup tool has removed it, since it looks empty
        }
        // Created with mode 600 before any data is written.
        Path path = Files.createTempFile(directory, PREFIX, "");
        return new PrivateFile(
                FileChannel.open(
                        path,
                        StandardOpenOption.READ,
                        StandardOpenOption.WRITE,
                        StandardOpenOption.DELETE_ON_CLOSE));
    }

    @Override
    public void write(ByteBuffer bytes, long offset) throws IOException {
        long start = locate(offset, bytes.remaining());
        ByteBuffer sealed = ByteBuffer.allocate(bytes.remaining() + OVERHEAD_BYTES);
        sealed.putInt(0).putLong(pagesWritten.incrementAndGet());
        crypt(Cipher.ENCRYPT_MODE, sealed.array(), offset, bytes, sealed);
        sealed.flip();
        while (sealed.hasRemaining()) {
            channel.write(sealed, start + sealed.position());
        }
    }

    @Override
    public void read(ByteBuffer into, long offset) throws IOException {
        long start = locate(offset, into.remaining());
        ByteBuffer sealed = ByteBuffer.allocate(into.remaining() + OVERHEAD_BYTES);
        while (sealed.hasRemaining()) {
            if (channel.read(sealed, start + sealed.position()) < 0) {
                throw new EOFException("the file ends at " + (start + sealed.position()));
            }
        }
        crypt(Cipher.DECRYPT_MODE, sealed.array(), offset, sealed.position(NONCE_BYTES), into);
    }

    /** Returns where a page starts on disk. */
    private static long locate(long offset, int length) {
        if (offset % PAGE_BYTES != 0 || length > PAGE_BYTES) {
            throw new IllegalArgumentException(length + " bytes at " + offset + " are not a page");
        }
        return offset / PAGE_BYTES * (PAGE_BYTES + OVERHEAD_BYTES);
    }

    private void crypt(int mode, byte[] nonce, long offset, ByteBuffer from, ByteBuffer to)
            throws IOException {
        try {
            Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
            cipher.init(
                    mode, key, new GCMParameterSpec(TAG_BYTES * Byte.SIZE, nonce, 0, NONCE_BYTES));
            cipher.updateAAD(ByteBuffer.allocate(Long.BYTES).putLong(0, offset));
            cipher.doFinal(from, to);
        } catch (AEADBadTagException e) {
            throw new IOException("the page at " + offset + " is damaged", e);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JVM lacks AES-GCM", e);
        }
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
