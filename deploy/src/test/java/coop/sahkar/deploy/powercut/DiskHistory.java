package coop.sahkar.deploy.powercut;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Function;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The changes to a directory tree, from which the state after a power cut at any point is built.
 *
 * <p>Syncing a file saves its content and no name. Of its later writes, any sectors may be saved,
 * and the others keep their old content or read as zeros. Syncing a directory saves its names.
 * Later changes to one directory are saved in order, but independently of other directories and of
 * any content. A rename is atomic.
 */
record DiskHistory(List<Event> events) {
    static final Inode ROOT = new Inode(0, true);

    private static final int SECTOR_BYTES = 512;

    record Inode(int number, boolean directory) {}

    record Name(Inode parent, String name) {}

    sealed interface Event {}

    /** A creation has no old name, and a deletion no new one. */
    record Rename(Inode inode, @Nullable Name from, @Nullable Name to) implements Event {
        List<Inode> directories() {
            return Stream.concat(Stream.ofNullable(from), Stream.ofNullable(to))
                    .map(Name::parent)
                    .toList();
        }

        void applyTo(Map<Name, Inode> names) {
            if (from != null) {
                names.remove(from);
            }
            if (to != null) {
                names.put(to, inode);
            }
        }
    }

    record Write(Inode inode, int offset, ByteBuffer bytes) implements Event {}

    record Truncate(Inode inode, int size) implements Event {}

    record Sync(Inode inode) implements Event {}

    /** The program has relied on a fact being durable. */
    record Acknowledgement(String fact) implements Event {}

    /** What happens to a file's unsynced writes. */
    private enum Loss {
        NONE,
        ALL,
        ZEROS,
        SECTORS,
        SUFFIX
    }

    /** The facts that were acknowledged among the first events. */
    List<String> acknowledged(int point) {
        return events.stream()
                .limit(point)
                .flatMap(event ->
                        event instanceof Acknowledgement(String fact)
                                ? Stream.of(fact)
                                : Stream.empty())
                .toList();
    }

    /**
     * Creates a directory with one of the states that a power cut after that many events leaves.
     */
    void cut(int point, RandomGenerator random, Path target) throws IOException {
        List<Event> past = events.subList(0, point);
        Set<Inode> savedDirectories = new HashSet<>();
        List<Rename> saved = new ArrayList<>();
        double saveProbability = random.nextInt(3) / 3.0;
        for (Event event : past.reversed()) {
            if (event instanceof Sync(Inode inode)) {
                savedDirectories.add(inode);
            } else if (event instanceof Rename rename
                    && (!Collections.disjoint(savedDirectories, rename.directories())
                            || random.nextDouble() < saveProbability)) {
                savedDirectories.addAll(rename.directories());
                saved.add(rename);
            }
        }
        Map<Name, Inode> names = new LinkedHashMap<>();
        saved.reversed().forEach(rename -> rename.applyTo(names));
        create(ROOT, target, names, file -> content(file, past, random));
    }

    /** Creates a directory with the final state, in which nothing is lost. */
    void replay(Path target) throws IOException {
        List<Event> synced = new ArrayList<>(events);
        synced.add(new Sync(ROOT));
        for (Event event : events) {
            if (event instanceof Rename rename) {
                synced.add(new Sync(rename.inode()));
            }
        }
        new DiskHistory(synced).cut(synced.size(), new SplittableRandom(0), target);
    }

    private static void create(
            Inode inode, Path path, Map<Name, Inode> names, Function<Inode, byte[]> content)
            throws IOException {
        if (!inode.directory()) {
            Files.write(path, content.apply(inode));
            return;
        }
        Files.createDirectories(path);
        for (Map.Entry<Name, Inode> entry : names.entrySet()) {
            if (entry.getKey().parent().equals(inode)) {
                create(entry.getValue(), path.resolve(entry.getKey().name()), names, content);
            }
        }
    }

    private static byte[] content(Inode file, List<Event> past, RandomGenerator random) {
        int lastSync = past.lastIndexOf(new Sync(file));
        Loss unsynced = Loss.values()[random.nextInt(Loss.values().length)];
        long sectorSeed = random.nextLong();
        byte[] content = new byte[0];
        for (int i = 0; i < past.size(); i++) {
            Loss loss = i < lastSync ? Loss.NONE : unsynced;
            if (loss == Loss.ALL) {
                break;
            }
            if (past.get(i) instanceof Truncate(Inode inode, int size) && inode.equals(file)) {
                content = Arrays.copyOf(content, size);
            } else if (past.get(i) instanceof Write(Inode inode, int offset, ByteBuffer bytes)
                    && inode.equals(file)) {
                boolean torn = loss == Loss.SUFFIX && random.nextInt(4) > 0;
                int end = offset + (torn ? random.nextInt(bytes.limit()) : bytes.limit());
                content = end > content.length ? Arrays.copyOf(content, end) : content;
                for (int sector = offset / SECTOR_BYTES; sector * SECTOR_BYTES < end; sector++) {
                    int from = Math.max(offset, sector * SECTOR_BYTES);
                    int to = Math.min(end, (sector + 1) * SECTOR_BYTES);
                    boolean lost =
                            loss == Loss.ZEROS
                                    || (loss == Loss.SECTORS
                                            && new SplittableRandom(sectorSeed + sector)
                                                    .nextBoolean());
                    if (!lost) {
                        bytes.get(from - offset, content, from, to - from);
                    }
                }
                if (torn) {
                    break;
                }
            }
        }
        return content;
    }
}
