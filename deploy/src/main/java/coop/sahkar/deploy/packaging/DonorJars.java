package coop.sahkar.deploy.packaging;

import coop.sahkar.coordinator.gateway.download.DonorFiles;
import java.io.IOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.constantpool.ClassEntry;
import java.lang.classfile.constantpool.PoolEntry;
import java.lang.classfile.constantpool.StringEntry;
import java.lang.classfile.constantpool.Utf8Entry;
import java.lang.module.ModuleFinder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Derives the jars of a donor's installation from the classes that its commands can reach.
 *
 * <p>The search starts at the main class, and never enters the code of servers. A class that code
 * links against is required: the build fails if it is absent or in a server library, unless a
 * library declares it optional. Other references are followed only if their target exists: types in
 * signatures and annotations, service providers, and classes and resources that a string constant
 * names. Jars are kept whole, with their native libraries.
 */
public final class DonorJars {
    private static final String MAIN_CLASS = "coop/sahkar/deploy/cli/Sahkar";
    private static final String OWN_CODE = "coop/sahkar/";

    /** Code that only a coordinator or the lab may use, because it would bloat the download. */
    private static final List<String> SERVER_PACKAGES =
            List.of(
                    "com/linecorp/armeria/",
                    "coop/sahkar/coordinator/",
                    "coop/sahkar/deploy/lab/",
                    "coop/sahkar/deploy/server/",
                    "io/netty/",
                    "org/apache/ratis/");

    /**
     * Packages that libraries use only if they are present. Our own code gets no such exemption.
     */
    private static final List<String> OPTIONAL_PACKAGES =
            List.of(
                    "io/prometheus/metrics/tracer/initializer/", // Prometheus: exemplars
                    "jakarta/mail/", // Logback: the SMTP appender
                    "org/LatencyUtils/", // Micrometer: pause detection
                    "org/apache/log4j/", // Netty: other loggers
                    "org/apache/logging/log4j/",
                    "org/conscrypt/", // Netty: another TLS provider
                    "org/mozilla/universalchardet/", // JLine: its editor
                    "org/tukaani/xz/"); // Logback: compressed logs

    private static final Pattern TYPE_IN_SIGNATURE = Pattern.compile("L([\\w/$]+)[;<]");

    /** Marks where an argument is inserted in the constant of a string concatenation. */
    private static final char CONCAT_ARGUMENT = 1;

    private final Set<String> jdkPackages =
            ModuleFinder.ofSystem().findAll().stream()
                    .flatMap(module -> module.descriptor().packages().stream())
                    .map(name -> name.replace('.', '/'))
                    .collect(Collectors.toSet());

    private final JarIndex index;
    private final Deque<String> pending = new ArrayDeque<>();

    /** For each class that was found, the first class that refers to it. */
    private final Map<String, String> referrers = new HashMap<>();

    private final SortedSet<String> classes = new TreeSet<>();
    private final SortedSet<String> jars = new TreeSet<>();

    /** One message for each package with unavailable classes. */
    private final SortedMap<String, String> problems = new TreeMap<>();

    DonorJars(JarIndex index) throws IOException {
        this.index = index;
        require(MAIN_CLASS, "");
        while (!pending.isEmpty()) {
            visit(pending.remove());
        }
    }

    /**
     * Called by the build; writes {@link DonorFiles#JAR_LIST}.
     *
     * @param arguments the distribution's folder
     */
    public static void main(String[] arguments) throws IOException {
        Path distribution = Path.of(arguments[0]);
        try (JarIndex index = new JarIndex(distribution.resolve("lib"))) {
            Files.write(distribution.resolve(DonorFiles.JAR_LIST), new DonorJars(index).jars());
        }
    }

    /**
     * The file names of the jars.
     *
     * @throws IllegalStateException if a required class is unavailable
     */
    SortedSet<String> jars() {
        if (!problems.isEmpty()) {
            throw new IllegalStateException(
                    "A donor's commands need classes that its installation would lack. Add the"
                            + " dependency, remove the reference, or list a library's optional"
                            + " dependency in DonorJars.OPTIONAL_PACKAGES.\n"
                            + String.join("\n", problems.values()));
        }
        return jars;
    }

    /** The internal names of the reachable classes. */
    SortedSet<String> classes() {
        return classes;
    }

    private void visit(String name) throws IOException {
        ClassModel type = ClassFile.of().parse(index.read(name + ".class"));

        classes.add(name);
        jars.add(index.jarOf(name + ".class"));
        index.providersOf(name).forEach(provider -> follow(provider, name));
        for (PoolEntry entry : type.constantPool()) {
            switch (entry) {
                case ClassEntry linked when !linked.asInternalName().startsWith("[") ->
                        require(linked.asInternalName(), name);
                case StringEntry text -> followName(text.stringValue(), name);
                case Utf8Entry text -> followSignature(text.stringValue(), name);
                default -> {}
            }
        }
    }

    private void require(String name, String referrer) {
        String packageName = name.substring(0, Math.max(0, name.lastIndexOf('/')));
        if (jdkPackages.contains(packageName) || follow(name, referrer)) {
            return;
        }
        if (referrer.startsWith(OWN_CODE) || !isIn(OPTIONAL_PACKAGES, name)) {
            String reason = isIn(SERVER_PACKAGES, name) ? "is for servers only" : "is in no jar";
            problems.computeIfAbsent(
                    packageName, _ -> "%s %s; used by %s".formatted(name, reason, path(referrer)));
        }
    }

    /** Schedules a visit to a class; returns false if a donor cannot have it. */
    private boolean follow(String name, String referrer) {
        if (referrers.containsKey(name)) {
            return true;
        }
        if (!index.contains(name + ".class") || isIn(SERVER_PACKAGES, name)) {
            return false;
        }
        referrers.put(name, referrer);
        pending.add(name);
        return true;
    }

    private void followSignature(String text, String referrer) {
        if (text.indexOf(';') >= 0) {
            for (Matcher type = TYPE_IN_SIGNATURE.matcher(text); type.find(); ) {
                follow(type.group(1), referrer);
            }
        }
    }

    /** Follows a class name, or the absolute path of a resource that our own code loads. */
    private void followName(String text, String referrer) {
        follow(text.replace('.', '/'), referrer);
        if (referrer.startsWith(OWN_CODE) && text.startsWith("/")) {
            int argument = text.indexOf(CONCAT_ARGUMENT);
            String resource =
                    text.substring(
                            1, argument < 0 ? text.length() : text.lastIndexOf('/', argument) + 1);
            if (index.contains(resource)) {
                jars.add(index.jarOf(resource));
            }
        }
    }

    /** The chain of references from a class back to the main class. */
    private String path(String name) {
        String referrer = referrers.getOrDefault(name, "");
        return referrer.isEmpty() ? name : name + " < " + path(referrer);
    }

    private static boolean isIn(List<String> packages, String name) {
        return packages.stream().anyMatch(name::startsWith);
    }
}
