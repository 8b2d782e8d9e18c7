package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThatCode;

import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;

/** The scripts of the web pages pass the type checker, the formatter and the linter. */
@SystemStage
class PageScriptsIT {
    private static final Path SOURCES =
            Path.of(
                    "../coordinator/gateway/src/main/resources/coop/sahkar/coordinator/gateway/page");
    private static final NpmFolder TOOLS = new NpmFolder("page");

    @Test
    void scriptsPassTypeCheckAndLint() throws Exception {
        Assumptions.assumeTrue(
                TOOLS.tryInstall(
                        List.of("tsconfig.json", "biome.json"), "the checks of the page scripts"));
        Path copies = TOOLS.path().resolve("page");
        Folders.delete(copies);
        Files.createDirectories(copies);
        try (Stream<Path> files = Files.list(SOURCES)) {
            for (Path file : files.toList()) {
                Files.copy(file, copies.resolve(file.getFileName()));
            }
        }
        assertThatCode(() -> TOOLS.run("npx", "--no-install", "tsc", "-p", "."))
                .doesNotThrowAnyException();
        assertThatCode(() ->
                        TOOLS.run(
                                "npx",
                                "--no-install",
                                "biome",
                                "ci",
                                "--colors=off",
                                "--error-on-warnings",
                                "page"))
                .doesNotThrowAnyException();
    }
}
