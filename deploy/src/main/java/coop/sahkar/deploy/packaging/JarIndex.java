package coop.sahkar.deploy.packaging;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import java.util.zip.ZipFile;

/**
 * The entries and service providers of the jars in a folder. As on the launcher's class path, the
 * first jar in alphabetical order wins. Classes have their internal names, such as {@code a/b/C}.
 */
final class JarIndex implements AutoCloseable {
    private static final String SERVICES = "META-INF/services/";

    private final List<JarFile> jars = new ArrayList<>();

    /** The jar of each file, and of each folder that has files; a folder's name ends in a slash. */
    private final Map<String, JarFile> owners = new HashMap<>();

    private final Map<String, List<String>> providers = new HashMap<>();

    JarIndex(Path folder) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            for (Path file : files.filter(f -> f.toString().endsWith(".jar")).sorted().toList()) {
                add(new JarFile(file.toFile(), false, ZipFile.OPEN_READ, Runtime.version()));
            }
        }
    }

    private void add(JarFile jar) throws IOException {
        jars.add(jar);
        for (JarEntry entry : jar.versionedStream().filter(e -> !e.isDirectory()).toList()) {
            String name = entry.getName();
            owners.putIfAbsent(name, jar);
            if (name.startsWith(SERVICES)) {
                String service = name.substring(SERVICES.length()).replace('.', '/');
                new String(read(jar, name), StandardCharsets.UTF_8)
                        .lines()
                        .map(line -> line.replaceFirst("#.*", "").strip().replace('.', '/'))
                        .forEach(providers.computeIfAbsent(service, _ -> new ArrayList<>())::add);
            } else if (!name.endsWith(".class")) {
                for (int i = name.indexOf('/'); i >= 0; i = name.indexOf('/', i + 1)) {
                    owners.putIfAbsent(name.substring(0, i + 1), jar);
                }
            }
        }
    }

    boolean contains(String entry) {
        return owners.containsKey(entry);
    }

    /** The file name of the jar that has an entry. */
    String jarOf(String entry) {
        return Path.of(owner(entry).getName()).getFileName().toString();
    }

    byte[] read(String entry) throws IOException {
        return read(owner(entry), entry);
    }

    /** The classes that {@link java.util.ServiceLoader} would load for a service. */
    List<String> providersOf(String service) {
        return providers.getOrDefault(service, List.of());
    }

    private JarFile owner(String entry) {
        return Objects.requireNonNull(owners.get(entry), entry);
    }

    private static byte[] read(JarFile jar, String entry) throws IOException {
        try (InputStream in = jar.getInputStream(jar.getJarEntry(entry))) {
            return in.readAllBytes();
        }
    }

    @Override
    public void close() throws IOException {
        for (JarFile jar : jars) {
            jar.close();
        }
    }
}
