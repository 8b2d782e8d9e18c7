package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs unmodified third-party clients against a pool with the bundled model. The results must match
 * the table in {@code docs/tested.md}; {@code -Dsahkar.clients.update=true} regenerates it.
 */
@SystemStage
class RealClientsIT extends WithPool {
    private static final Path PAGE = Path.of("..", "docs", "tested.md");

    private @Nullable OpenAiJavaCases openAi;
    private @Nullable AnthropicJavaCases anthropic;
    private @Nullable LateFailureGateway failing;
    private @Nullable LateFailureCases lateFailures;

    @BeforeAll
    void start() {
        openAi = new OpenAiJavaCases(pool());
        anthropic = new AnthropicJavaCases(pool());
        failing = new LateFailureGateway(pool().coordinators().getFirst());
        lateFailures = new LateFailureCases(failing, pool().model());
    }

    @AfterAll
    void closeClients() throws Exception {
        for (AutoCloseable resource : Arrays.asList(openAi, anthropic, lateFailures, failing)) {
            if (resource != null) {
                resource.close();
            }
        }
    }

    @TestFactory
    Stream<DynamicTest> clientCasesPass() throws Exception {
        List<ClientCase> cases = new ArrayList<>(Objects.requireNonNull(openAi).all());
        cases.addAll(Objects.requireNonNull(anthropic).all());
        cases.addAll(new LangChainCases(pool()).all());
        cases.addAll(Objects.requireNonNull(lateFailures).all());
        cases.addAll(NpmCases.all(pool(), Objects.requireNonNull(failing)));
        ClientTable table = new ClientTable(PAGE, cases.stream().map(ClientCase::client).toList());
        List<ClientCase> passed = new ArrayList<>();
        Stream<DynamicTest> tests =
                cases.stream()
                        .map(one ->
                                dynamicTest(
                                        one.title(),
                                        () -> {
                                            one.check().run();
                                            table.add(one);
                                            passed.add(one);
                                        }));
        return Stream.concat(
                tests,
                Stream.of(
                        dynamicTest(
                                "docs/tested.md is up to date",
                                () -> {
                                    assumeTrue(
                                            passed.size() == cases.size(), "some clients failed");
                                    compare(table);
                                })));
    }

    @Test
    void theSpringAiSnippetsRun(@TempDir Path folder) throws Exception {
        assertAnswered(new FrameworkSnippets(pool(), folder).runSpringAi());
    }

    @Test
    void theLangChain4jSnippetsRun(@TempDir Path folder) throws Exception {
        assertAnswered(new FrameworkSnippets(pool(), folder).runLangChain4j());
    }

    private static void assertAnswered(String output) {
        assertThat(output).contains("A worker is a computer", "Verdict[edible=");
    }

    private static void compare(ClientTable table) throws Exception {
        if (Boolean.getBoolean("sahkar.clients.update")) {
            table.write();
        }
        assertThat(table.isUpToDate())
                .as(
                        "the table in %s matches this run; -Dsahkar.clients.update=true regenerates it",
                        PAGE)
                .isTrue();
    }
}
