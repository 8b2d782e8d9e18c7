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
 * Packages from npm in a folder of the build. They are missing, loudly, where there is no Node.js
 * 20 with npm, or where the packages cannot be had.
 *
 * @param name of the folder with their list under {@code src/test}, and of the one in the build
 */
record NpmFolder(String name) {
    private static final int OLDEST_NODE = 20;

    /** Where they are. */
    Path place() {
        return Path.of("target", name).toAbsolutePath();
    }

    /**
     * Installs them.
     *
     * @param files what else is copied beside the list
     * @param skipped who has to do without them if it cannot be done
     */
    boolean installed(List<String> files, String skipped) throws InterruptedException {
        try {
            Files.createDirectories(place());
            copy("package.json");
            copy("package-lock.json");
            for (String file : files) {
                copy(file);
            }
            String version = run("node", "--version").getFirst();
            if (Integer.parseInt(version.replaceAll("v(\\d+).*", "$1")) < OLDEST_NODE) {
                throw new IOException("Node.js is older than 20: " + version);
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
                place().resolve(file),
                StandardCopyOption.REPLACE_EXISTING);
    }

    /**
     * Runs a command there to its end.
     *
     * @return the lines it printed
     * @throws IOException if it cannot be run, or fails; it says all that was printed
     */
    List<String> run(String... command) throws IOException, InterruptedException {
        Path printed = place().resolve("printed.txt");
        Path errors = place().resolve("errors.txt");
        Process process =
                new ProcessBuilder(command)
                        .directory(place().toFile())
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
