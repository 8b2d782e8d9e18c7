package coop.sahkar.coordinator.gateway.download;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.concurrent.TimeUnit;

/** Links a Java runtime with only the modules that a donor's commands use. */
final class JavaRuntime {
    private static final String MODULES =
            "java.base,java.logging,java.management,java.naming,java.net.http,java.sql,java.xml,"
                    + "jdk.httpserver,jdk.management,jdk.net,jdk.unsupported";

    private static final int TIMEOUT_MINUTES = 5;

    private JavaRuntime() {}

    /** The only platform that this machine can link a runtime for, such as {@code linux-x64}. */
    static String platform() {
        String system = System.getProperty("os.name").toLowerCase(Locale.ROOT).split(" ", 2)[0];
        String processor = System.getProperty("os.arch");
        return switch (processor) {
            case "amd64", "x86_64" -> system + "-x64";
            case "aarch64" -> system + "-arm64";
            default -> system + "-" + processor;
        };
    }

    /**
     * Runs jlink in its own process, which keeps its memory out of the coordinator's heap.
     *
     * @param image the folder to create
     * @throws IOException if the JDK has no jlink, or jlink fails
     */
    static void link(Path javaHome, Path image) throws IOException, InterruptedException {
        Path log = image.resolveSibling("jlink.log");
        Process jlink =
                new ProcessBuilder(
                                javaHome.resolve("bin/jlink").toString(),
                                "-J-Xmx256m",
                                "-J-XX:+UseSerialGC",
                                "-J-XX:TieredStopAtLevel=1",
                                "--add-modules=" + MODULES,
                                "--no-header-files",
                                "--no-man-pages",
                                "--output=" + image)
                        .redirectErrorStream(true)
                        .redirectOutput(log.toFile())
                        .start();
        try {
            if (!jlink.waitFor(TIMEOUT_MINUTES, TimeUnit.MINUTES)) {
                throw new IOException("jlink took more than " + TIMEOUT_MINUTES + " minutes");
            }
            if (jlink.exitValue() != 0) {
                String reason = Files.readString(log).lines().findFirst().orElse("no output");
                throw new IOException("jlink failed: " + reason);
            }
        } finally {
            jlink.destroyForcibly();
        }
    }
}
