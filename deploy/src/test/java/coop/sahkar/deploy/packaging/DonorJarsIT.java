package coop.sahkar.deploy.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.io.CountingOutputStream;
import coop.sahkar.base.Release;
import coop.sahkar.coordinator.gateway.download.DonorFiles;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.donor.install.DonorInstallation;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.io.IOException;
import java.io.OutputStream;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Test;

/** What the build selects for a donor's installation, and what that code tells its user. */
public class DonorJarsIT {
    /** A command line that a donor cannot run. "sahkar coordinator 1" is a file header. */
    public static final Pattern MISSING_COMMAND =
            Pattern.compile(
                    "sahkar (%s)\\b(?! 1)"
                            .formatted(String.join("|", DonorInstallation.MISSING_COMMANDS)));

    /** An installation stays under 100 MB; Java and llama.cpp take the rest. */
    private static final long MAX_PROGRAM_BYTES = 63_500_000;

    @Test
    void theProgramFitsItsShareOfTheDownload() throws IOException {
        CountingOutputStream compressed = new CountingOutputStream(OutputStream.nullOutputStream());
        try (OutputStream out = new GZIPOutputStream(compressed)) {
            for (Path file : DonorFiles.program(Distribution.folder()).values()) {
                Files.copy(file, out);
            }
        }
        assertThat(compressed.getCount()).isLessThan(MAX_PROGRAM_BYTES);
    }

    @Test
    void metricsAreRenderedWithOnlyTheseJars() throws Exception {
        List<URL> jars = new ArrayList<>();
        for (Path file : DonorFiles.program(Distribution.folder()).values()) {
            jars.add(file.toUri().toURL());
        }
        try (URLClassLoader donor =
                new URLClassLoader(
                        jars.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
            Class<?> config = donor.loadClass(PrometheusConfig.class.getName());
            Class<?> type = donor.loadClass(PrometheusMeterRegistry.class.getName());
            Object registry =
                    type.getConstructor(config).newInstance(config.getField("DEFAULT").get(null));
            type.getMethod("counter", String.class, String[].class)
                    .invoke(registry, "tokens", new String[0]);

            assertThat((String) type.getMethod("scrape").invoke(registry))
                    .contains("tokens_total 0");
        }
    }

    @Test
    void theListHasJarsThatAreLoadedIndirectlyAndNoServerLibrary() throws IOException {
        assertThat(DonorFiles.program(Distribution.folder()).keySet())
                .map(jar -> jar.replaceAll("^lib/|-\\d.*", ""))
                .containsOnlyOnce("jackson-core", "jackson-databind")
                .contains("commons-lang3", "logback-classic", "jna-jpms", "llama")
                .contains("prometheus-metrics-exposition-textformats", "picocli", "sahkar-cli")
                .noneMatch(jar ->
                        jar.matches(
                                "(armeria|ratis|netty|sahkar-(coordinator|gateway|server|lab)).*"));
    }

    @Test
    void onlyAdviceNamesACommandThatADonorLacks() throws IOException {
        List<String> entries = new ArrayList<>();
        for (Path jar : DonorFiles.program(Distribution.folder()).values()) {
            if (jar.getFileName().toString().startsWith("sahkar-")) {
                entries.addAll(namingAMissingCommand(jar, ".*[.]class"));
            }
        }
        // The pool sends these to donors.
        Path lib = Distribution.folder().resolve("lib");
        String version = Release.of(Distribution.folder()).version();
        entries.addAll(
                namingAMissingCommand(
                        lib.resolve("sahkar-gateway-" + version + ".jar"),
                        ".*/install[.](sh|ps1)"));
        entries.addAll(
                namingAMissingCommand(
                        lib.resolve("sahkar-coordinator-" + version + ".jar"),
                        ".*/CommandSubmitter.class"));
        assertThat(entries).containsExactly(Advice.class.getName().replace('.', '/') + ".class");
        assertThat(Advice.values())
                .noneMatch(advice -> MISSING_COMMAND.matcher(advice.donorText()).find());
    }

    private static List<String> namingAMissingCommand(Path jar, String entries) throws IOException {
        List<String> found = new ArrayList<>();
        try (JarFile file = new JarFile(jar.toFile())) {
            List<JarEntry> selected =
                    file.stream().filter(entry -> entry.getName().matches(entries)).toList();
            assertThat(selected).isNotEmpty();
            for (JarEntry entry : selected) {
                byte[] bytes = file.getInputStream(entry).readAllBytes();
                if (MISSING_COMMAND
                        .matcher(new String(bytes, StandardCharsets.ISO_8859_1))
                        .find()) {
                    found.add(entry.getName());
                }
            }
        }
        return found;
    }
}
