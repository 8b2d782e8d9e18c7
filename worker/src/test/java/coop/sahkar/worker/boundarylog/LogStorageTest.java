package coop.sahkar.worker.boundarylog;

import static coop.sahkar.worker.boundarylog.BoundaryLogTest.assertFramesIntact;
import static coop.sahkar.worker.boundarylog.BoundaryLogTest.frame;
import static coop.sahkar.worker.boundarylog.BoundaryLogTest.spans;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

class LogStorageTest {
    private static final int ROWS = 100_000;

    @TempDir private Path folder = Path.of("");

    @Test
    void framesSpilledToDiskAreReadBackIntact() throws Exception {
        try (LogStorage storage =
                LogStorage.open(folder.resolve("rows"), 0, 1 << 20, new WriteBudget())) {
            BoundaryLog log = new BoundaryLog(new LogBudget(storage));
            log.append(frame(0, ROWS, true));
            List<Frame> again = log.replayFrom(7, 1, 60_000, Long.MAX_VALUE);
            assertThat(spans(again)).containsExactly("7-60007", "60007-100000");
            assertFramesIntact(again);
            assertThat(storage.usedBytes()).isZero();
            log.close();
        }
        assertThat(folder.resolve("rows")).isEmptyDirectory();
    }

    @Test
    void filesLeftByACrashAreDeletedEvenIfSpillingIsDisabled() throws IOException {
        Path left = Files.writeString(folder.resolve("rows-1"), "hidden states");
        LogStorage.open(folder, 0, 0, new WriteBudget()).close();
        assertThat(left).doesNotExist();
    }

    @Test
    void anUnusableFolderFallsBackToMemory() throws IOException {
        Path file = Files.writeString(folder.resolve("taken"), "");
        try (LogStorage storage = LogStorage.open(file, 1000, 1 << 20, new WriteBudget())) {
            BoundaryLog log = new BoundaryLog(new LogBudget(storage));
            log.append(frame(0, 100, true));
            log.append(frame(100, 200, true));
            assertThat(log.start()).isEqualTo(100);
        }
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void filesAreAccessibleOnlyToTheOwner() throws IOException {
        PrivateFile.prepare(folder);
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(folder)))
                .isEqualTo("rwx------");
        PrivateFile file = PrivateFile.create(folder);
        file.write(ByteBuffer.wrap(new byte[10]), 0);
        assertThat(folder).as("the file is unlinked").isEmptyDirectory();
        assertThat(modesOfOpenFiles()).containsExactly("rw-------");
        assertThatThrownBy(() -> file.read(ByteBuffer.allocate(11), 0))
                .isInstanceOf(EOFException.class);
        file.close();
        assertThat(modesOfOpenFiles()).isEmpty();
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void pagesAreEncryptedAndAuthenticated() throws IOException {
        byte[] secret = "a member's secret".getBytes(StandardCharsets.US_ASCII);
        PrivateFile file = PrivateFile.create(folder.resolve("removed"));
        file.write(ByteBuffer.wrap(secret), 0);
        file.write(ByteBuffer.wrap(secret), PrivateFile.PAGE_BYTES);
        Path raw = openFiles().getFirst();
        byte[] stored = Files.readAllBytes(raw);
        assertThat(new String(stored, StandardCharsets.ISO_8859_1)).doesNotContain("secret");
        ByteBuffer read = ByteBuffer.allocate(secret.length);
        file.read(read, 0);
        assertThat(read.array()).isEqualTo(secret);

        int sealedBytes = (stored.length - PrivateFile.PAGE_BYTES + secret.length) / 2;
        byte[] secondPage = Arrays.copyOfRange(stored, stored.length - sealedBytes, stored.length);
        assertThat(secondPage).isNotEqualTo(Arrays.copyOf(stored, sealedBytes));
        stored[sealedBytes / 2] ^= 1;
        for (byte[] damaged : List.of(stored, secondPage)) {
            Files.write(raw, damaged);
            assertThatThrownBy(() -> file.read(read.clear(), 0)).hasMessageContaining("damaged");
        }
        file.close();
    }

    private List<String> modesOfOpenFiles() throws IOException {
        List<String> modes = new ArrayList<>();
        for (Path file : openFiles()) {
            modes.add(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
        }
        return modes;
    }

    /** Returns the descriptors of the unlinked files in the folder that this process has open. */
    private List<Path> openFiles() throws IOException {
        try (DirectoryStream<Path> open = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
            List<Path> files = new ArrayList<>();
            for (Path descriptor : open) {
                if (pointsIntoFolder(descriptor)) {
                    files.add(descriptor);
                }
            }
            return files;
        }
    }

    private boolean pointsIntoFolder(Path descriptor) throws IOException {
        try {
            return Files.readSymbolicLink(descriptor).startsWith(folder.toRealPath());
        } catch (NoSuchFileException e) {
            return false; // closed meanwhile, by another thread
        }
    }
}
