package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.docs.Example;
import coop.sahkar.deploy.docs.Page;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import javax.tools.ToolProvider;

/**
 * Builds the Spring AI and LangChain4j snippets of {@code docs/guides/java.md} with the
 * dependencies that it lists, and runs them against a pool. Only the pool's address is replaced.
 */
final class FrameworkSnippets {
    private static final String POM =
            """
            <project xmlns="http://maven.apache.org/POM/4.0.0">
                <modelVersion>4.0.0</modelVersion>
                <groupId>org.example</groupId>
                <artifactId>snippet</artifactId>
                <version>1</version>
                %s
                <dependencies>%s</dependencies>
            </project>
            """;

    private static final String SPRING_BOOT_PARENT =
            """
            <parent>
                <groupId>org.springframework.boot</groupId>
                <artifactId>spring-boot-starter-parent</artifactId>
                <version>4.1.3</version>
                <relativePath/>
            </parent>
            """;

    private static final String SPRING_AI =
            """
            package example;

            import org.springframework.ai.chat.client.ChatClient;
            import org.springframework.boot.*;
            import org.springframework.boot.autoconfigure.SpringBootApplication;
            import org.springframework.context.annotation.Bean;

            @SpringBootApplication
            public class Application {
                public static void main(String[] arguments) {
                    System.exit(SpringApplication.exit(SpringApplication.run(Application.class)));
                }

                SNIPPET
            }
            """;

    private static final String LANGCHAIN4J =
            """
            package example;

            import dev.langchain4j.model.chat.*;
            import dev.langchain4j.model.openai.OpenAiChatModel;
            import dev.langchain4j.service.AiServices;
            import java.time.Duration;

            public class Application {
                SNIPPET
            }
            """;

    private final List<Example> examples;
    private final Path folder;

    FrameworkSnippets(Pool pool, Path folder) throws IOException {
        this.folder = folder;
        this.examples =
                Page.all().stream()
                        .flatMap(page -> page.examples().stream())
                        .filter(example -> example.marker().equals("run by RealClientsIT"))
                        .map(example -> example.with("127\\.0\\.0\\.1:7311", pool.address()))
                        .toList();
    }

    /** Returns the output of the Spring AI snippets. */
    String runSpringAi() throws IOException {
        Files.writeString(
                folder.resolve("application.properties"), snippet("properties", "spring.ai"));
        return run(
                POM.formatted(SPRING_BOOT_PARENT, snippet("xml", "spring-ai")),
                SPRING_AI.replace("SNIPPET", snippet("java", "ChatClient")));
    }

    /** Returns the output of the LangChain4j snippets. */
    String runLangChain4j() throws IOException {
        return run(
                POM.formatted("", snippet("xml", "langchain4j")),
                LANGCHAIN4J.replace("SNIPPET", snippet("java", "AiServices")));
    }

    private String snippet(String language, String word) {
        List<Example> found =
                examples.stream()
                        .filter(one -> one.language().equals(language) && one.text().contains(word))
                        .toList();
        assertThat(found).hasSize(1);
        return found.getFirst().text();
    }

    private String run(String pom, String source) throws IOException {
        String classPath = folder + File.pathSeparator + resolve(pom);
        Path file = Files.writeString(folder.resolve("Application.java"), source);
        String[] options = {
            "--release",
            "17",
            "-proc:none",
            "-cp",
            classPath,
            "-d",
            folder.toString(),
            file.toString()
        };
        ByteArrayOutputStream errors = new ByteArrayOutputStream();
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, errors, errors, options))
                .as(() -> errors.toString(StandardCharsets.UTF_8))
                .isZero();
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        return execute(
                "application",
                java,
                "-XX:TieredStopAtLevel=1",
                "-cp",
                classPath,
                "example.Application");
    }

    /** Fetches the dependencies into the build's own repository, and returns their class path. */
    private String resolve(String pom) throws IOException {
        Files.writeString(folder.resolve("pom.xml"), pom);
        String home = System.getProperty("user.home");
        execute(
                "maven",
                System.getProperty("sahkar.test.maven", "mvn"),
                "-B",
                "-ntp",
                "-Dmaven.repo.local="
                        + System.getProperty("localRepository", home + "/.m2/repository"),
                "-Dmdep.outputFile=classpath.txt",
                "org.apache.maven.plugins:maven-dependency-plugin:3.7.0:build-classpath");
        return Files.readString(folder.resolve("classpath.txt"));
    }

    private String execute(String name, String... command) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(command).directory(folder.toFile());
        builder.environment()
                .keySet()
                .removeIf(key -> key.startsWith("MAVEN_") || key.equals("SAHKAR_API_KEY"));
        builder.environment().put("MAVEN_OPTS", "-XX:TieredStopAtLevel=1");
        Node node = Node.start(builder, name, folder);
        try {
            assertThat(TestInternet.awaitExit(node)).as(node::output).isZero();
            return node.output();
        } finally {
            if (node.alive()) {
                ProcessHandle.of(node.pid()).ifPresent(ProcessHandle::destroyForcibly);
            }
        }
    }
}
