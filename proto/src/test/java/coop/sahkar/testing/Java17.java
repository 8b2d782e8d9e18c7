package coop.sahkar.testing;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Finds a JDK of the oldest Java that the client supports. */
public final class Java17 {
    private Java17() {}

    public static Optional<Path> home() throws IOException {
        List<Path> homes = new ArrayList<>();
        homes.add(Path.of(System.getProperty("java.home")));
        String user = System.getProperty("user.home");
        for (String path :
                List.of("/usr/lib/jvm", user + "/.sdkman/candidates/java", user + "/.jdks")) {
            if (Files.isDirectory(Path.of(path))) {
                try (Stream<Path> all = Files.list(Path.of(path))) {
                    all.sorted().forEach(homes::add);
                }
            }
        }
        return homes.stream().filter(Java17::is17).findFirst();
    }

    private static boolean is17(Path home) {
        Path release = home.resolve("release");
        try {
            return Files.isExecutable(home.resolve("bin/javac"))
                    && Files.exists(release)
                    && Files.readString(release).contains("JAVA_VERSION=\"17.");
        } catch (IOException e) {
            return false;
        }
    }
}
