package coop.sahkar.deploy.powercut;

import coop.sahkar.deploy.powercut.DiskHistory.Acknowledgement;
import coop.sahkar.deploy.powercut.DiskHistory.Event;
import coop.sahkar.deploy.powercut.DiskHistory.Inode;
import coop.sahkar.deploy.powercut.DiskHistory.Name;
import coop.sahkar.deploy.powercut.DiskHistory.Rename;
import coop.sahkar.deploy.powercut.DiskHistory.Sync;
import coop.sahkar.deploy.powercut.DiskHistory.Truncate;
import coop.sahkar.deploy.powercut.DiskHistory.Write;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Turns the system calls that strace has recorded into the history of one directory tree. */
final class StraceParser {
    /**
     * Prints successful calls in full, with each descriptor's path, and all strings in hexadecimal.
     */
    static final List<String> COMMAND =
            List.of(
                    "strace",
                    "-f",
                    "--seccomp-bpf",
                    "-qq",
                    "-z",
                    "-y",
                    "-xx",
                    "-s",
                    "4194304",
                    "-e",
                    "signal=none",
                    "-e",
                    "trace=/^(openat|write|pwrite64|lseek|ftruncate|f(data)?sync|rmdir|(mkdir|unlink|rename)(at2?)?)$");

    private static final Pattern CALL = Pattern.compile("\\d+ +(\\w+)\\((.*)\\) += (\\d+).*");
    private static final Pattern STRING = Pattern.compile("\"([^\"]*)\"");
    private static final Pattern DESCRIPTOR = Pattern.compile("(\\d+)<([^>]*)>");

    private final Path root;
    private final List<Event> events = new ArrayList<>();
    private final Map<Name, Inode> names = new HashMap<>();
    private final Map<Inode, Integer> sizes = new HashMap<>();
    private final Map<Integer, OpenFile> descriptors = new HashMap<>();

    private static final class OpenFile {
        final Inode inode;
        final boolean append;
        int position;

        OpenFile(Inode inode, boolean append) {
            this.inode = inode;
            this.append = append;
        }
    }

    private StraceParser(Path root) {
        this.root = root;
    }

    /** Called by the traced program: marks the point from which a fact about the tree must hold. */
    static void acknowledge(Path root, String fact) throws IOException {
        Files.writeString(acknowledgements(root), fact);
    }

    private static Path acknowledgements(Path root) {
        return Path.of(root + ".acknowledged");
    }

    /** Parses a trace that began when the tree was an empty directory. */
    static DiskHistory parse(Path trace, Path root) throws IOException {
        StraceParser parser = new StraceParser(root);
        String encodedRoot =
                HexFormat.of()
                        .withPrefix("\\x")
                        .formatHex(root.toString().getBytes(StandardCharsets.UTF_8));
        try (Stream<String> lines = Files.lines(trace)) {
            lines.filter(line -> line.contains(encodedRoot)).forEach(parser::onCall);
        }
        return new DiskHistory(parser.events);
    }

    private void onCall(String line) {
        Matcher call = CALL.matcher(line);
        if (!call.matches()) {
            throw new IllegalArgumentException("not a system call: " + line);
        }
        String arguments = call.group(2);
        int result = Integer.parseInt(call.group(3));
        List<String> strings =
                STRING.matcher(arguments).results().map(string -> string.group(1)).toList();
        Matcher descriptor = DESCRIPTOR.matcher(arguments);
        boolean hasDescriptor = descriptor.lookingAt();
        Path path = Path.of(text(hasDescriptor ? descriptor.group(2) : strings.getFirst()));
        if (path.equals(acknowledgements(root)) && call.group(1).equals("write")) {
            events.add(new Acknowledgement(text(strings.getFirst())));
        }
        if (!path.normalize().startsWith(root)) {
            return;
        }
        switch (call.group(1).replaceFirst("at2?$", "")) {
            case "open" -> open(path, arguments, result);
            case "mkdir" -> create(path, true);
            case "unlink", "rmdir" -> add(new Rename(inode(path), name(path), null));
            case "rename" ->
                    add(
                            new Rename(
                                    inode(path),
                                    name(path),
                                    name(Path.of(text(strings.getLast())))));
            default ->
                    onFile(
                            call.group(1),
                            Objects.requireNonNull(
                                    descriptors.get(Integer.valueOf(descriptor.group(1)))),
                            strings,
                            arguments.substring(arguments.lastIndexOf(' ') + 1),
                            result);
        }
    }

    private void onFile(
            String call, OpenFile file, List<String> strings, String lastArgument, int result) {
        switch (call) {
            case "write" -> {
                int offset = file.append ? sizes.getOrDefault(file.inode, 0) : file.position;
                write(file.inode, offset, strings.getFirst(), result);
                file.position = offset + result;
            }
            case "pwrite64" ->
                    write(file.inode, Integer.parseInt(lastArgument), strings.getFirst(), result);
            case "lseek" -> file.position = result;
            case "ftruncate" -> truncate(file.inode, Integer.parseInt(lastArgument));
            case "fsync", "fdatasync" -> events.add(new Sync(file.inode));
            default -> throw new IllegalArgumentException("unexpected system call " + call);
        }
    }

    private void open(Path path, String flags, int descriptor) {
        if (flags.contains("O_CREAT") && !names.containsKey(name(path))) {
            create(path, false);
        } else if (flags.contains("O_TRUNC")) {
            truncate(inode(path), 0);
        }
        // A reader may be reported before the thread that has just created its file.
        Inode inode = find(path);
        descriptors.put(
                descriptor,
                new OpenFile(
                        inode == null ? new Inode(-1, false) : inode, flags.contains("O_APPEND")));
    }

    private void create(Path path, boolean directory) {
        add(new Rename(new Inode(events.size() + 1, directory), null, name(path)));
    }

    private void add(Rename rename) {
        rename.applyTo(names);
        events.add(rename);
    }

    private void write(Inode inode, int offset, String data, int length) {
        if (length > 0) {
            sizes.merge(inode, offset + length, Math::max);
            events.add(new Write(inode, offset, ByteBuffer.wrap(decode(data), 0, length)));
        }
    }

    private void truncate(Inode inode, int size) {
        sizes.put(inode, size);
        events.add(new Truncate(inode, size));
    }

    private Inode inode(Path path) {
        return Objects.requireNonNull(find(path), path::toString);
    }

    private @Nullable Inode find(Path path) {
        Inode inode = DiskHistory.ROOT;
        Path normal = path.normalize();
        for (int i = root.getNameCount(); i < normal.getNameCount() && inode != null; i++) {
            inode = names.get(new Name(inode, normal.getName(i).toString()));
        }
        return inode;
    }

    private Name name(Path path) {
        return new Name(inode(path.resolveSibling("")), path.getFileName().toString());
    }

    private static String text(String encoded) {
        return new String(decode(encoded), StandardCharsets.UTF_8);
    }

    private static byte[] decode(String encoded) {
        return HexFormat.of().withPrefix("\\x").parseHex(encoded);
    }
}
