package coop.sahkar.deploy.e2e;

import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * A folder of npm packages in the build directory. Installation is skipped with a message if
 * Node.js 26, npm or the packages are unavailable.
 *
 * @param name the name of both the folder under {@code src/test} that has {@code package.json}, and
 *     the folder under {@code target}
 */
record NpmFolder(String name) {
    private static final int MIN_NODE_VERSION = 26;

    Path path() {
        return Path.of("target", name).toAbsolutePath();
    }

    /**
     * Installs the packages, and returns whether that succeeded.
     *
     * @param files other files to copy next to {@code package.json}
     * @param skipped what is reported as skipped on failure
     */
    boolean tryInstall(List<String> files, String skipped) throws InterruptedException {
        try {
            Files.createDirectories(path());
            copy("package.json");
            copy("package-lock.json");
            for (String file : files) {
                copy(file);
            }
            String version = run("node", "--version").getFirst();
            if (Integer.parseInt(version.replaceAll("v(\\d+).*", "$1")) < MIN_NODE_VERSION) {
                throw new IOException("Node.js is older than 26: " + version);
            }
            run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline");
            return true;
        } catch (IOException missing) {
            System.err.println("SKIPPED: " + skipped + ": " + missing.getMessage());
            return false;
        }
    }

    private void copy(String file) throws IOException {
        Files.copy(
                Path.of("src", "test", name, file),
                path().resolve(file),
                StandardCopyOption.REPLACE_EXISTING);
    }

    /**
     * Runs a command in the folder and waits for it to exit.
     *
     * @return the lines it printed
     * @throws IOException if it cannot start or fails; the message has all its output
     */
    List<String> run(String... command) throws IOException, InterruptedException {
        Path printed = path().resolve("printed.txt");
        Path errors = path().resolve("errors.txt");
        Process process =
                new ProcessBuilder(command)
                        .directory(path().toFile())
                        .redirectOutput(printed.toFile())
                        .redirectError(errors.toFile())
                        .start();
        boolean ended = process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
        process.destroyForcibly();
        if (!ended || process.waitFor() != 0) {
            throw new IOException(
                    "%s failed: %s%s"
                            .formatted(
                                    String.join(" ", command),
                                    Files.readString(errors),
                                    Files.readString(printed)));
        }
        return Arrays.asList(Files.readString(printed).strip().split("\n", -1));
    }
}
