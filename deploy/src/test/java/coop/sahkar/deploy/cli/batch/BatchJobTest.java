package coop.sahkar.deploy.cli.batch;

import static coop.sahkar.governance.reply.ReplyJson.MAPPER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.connect.InferenceHttp.Reply;
import coop.sahkar.testing.ManualTime;
import java.io.IOException;
import java.net.http.HttpHeaders;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** Runs jobs on real files, against a pool that echoes its requests. */
class BatchJobTest {
    private static final RowParser PARSER =
            new RowParser(RowParser.Api.CHAT, "", MAPPER.createObjectNode());

    @TempDir private Path folder = Path.of("");

    private final List<JsonNode> sent = new CopyOnWriteArrayList<>();
    private final ManualTime time = new ManualTime();
    private RowSender.Transport pool = this::echo;

    @AfterEach
    void close() {
        time.close();
    }

    @ParameterizedTest
    @CsvSource({"UTF-8, ''", "UTF-8, \uFEFF", "UTF-16LE, \uFEFF", "UTF-16BE, \uFEFF"})
    void promptsSavedOnWindowsAreRead(String charset, String mark) throws Exception {
        Path file =
                Files.writeString(
                        folder.resolve("in.txt"),
                        mark + "नमस्ते\r\n\r\n {two} \r\nthree",
                        Charset.forName(charset));

        run(file);

        assertThat(lines("in.results.jsonl"))
                .map(line ->
                        line.get("custom_id").asString()
                                + " "
                                + line.at("/response/body/messages/0/content").asString())
                .containsExactlyInAnyOrder("line-1 नमस्ते", "line-3 {two}", "line-4 three");
        assertThat(sent).allMatch(body -> body.get("service_tier").asString().equals("flex"));
    }

    @Test
    void aBadLineCostsOnlyItselfAndRunsOnceItIsCorrected() throws Exception {
        String good =
                "{\"custom_id\":7,\"url\":\"/v1/embeddings\",\"body\":{\"input\":\"a\",\"stream\":true}}";
        List<String> rows =
                List.of(
                        "{\"body\":",
                        good,
                        good.replace("embeddings", "keys"),
                        "[]",
                        good.replace("\"a\"", "\"é\""),
                        good.replace("input", "refuse"));
        Path file = Files.write(folder.resolve("in.jsonl"), rows, StandardCharsets.ISO_8859_1);

        run(file);
        assertThat(lines("in.errors.jsonl"))
                .map(line -> line.at("/error/line").asInt())
                .containsExactly(1, 3, 4, 5, 6);
        assertThat(lines("in.results.jsonl"))
                .singleElement()
                .matches(line -> !line.at("/response/body").has("stream"));

        sent.clear();
        run(Files.write(file, Collections.nCopies(rows.size(), good)));
        assertThat(sent).hasSize(5);
        assertThat(folder.resolve("in.errors.jsonl")).doesNotExist();
    }

    @Test
    void aJobThatIsCutOffAtAnyByteResumesWithEachRowOnce() throws Exception {
        Path file = Files.write(folder.resolve("in.txt"), List.of("one", "एक", "one"));
        Path results = folder.resolve("in.results.jsonl");
        run(file);
        byte[] whole = Files.readAllBytes(results);

        for (int length = 0; length <= whole.length; length += 7) {
            Files.write(results, Arrays.copyOf(whole, length));
            run(file);
            assertThat(lines("in.results.jsonl"))
                    .map(line -> line.get("custom_id").asString())
                    .containsExactlyInAnyOrder("line-1", "line-2", "line-3");
        }
    }

    @Test
    void otherResultsAndOtherFilesAreLeftAlone() throws Exception {
        Path file = Files.writeString(folder.resolve("in.txt"), "one\ntwo");
        run(file);
        Files.writeString(file, "two");
        assertThatThrownBy(() -> run(file)).hasMessageContaining("results for other rows");

        Path results = Files.writeString(folder.resolve("in.results.jsonl"), "my thesis");
        assertThatThrownBy(() -> run(file)).hasMessageContaining("something other than results");
        assertThat(results).hasContent("my thesis");

        Path errors = Files.move(results, folder.resolve("in.errors.jsonl"));
        assertThatThrownBy(() -> run(file)).hasMessageContaining("errors.jsonl holds something");
        assertThat(errors).hasContent("my thesis");
    }

    @ParameterizedTest
    @CsvSource({"401", "403", "404"})
    void anErrorThatEveryRowWouldGetStopsTheJob(int status) throws IOException {
        Path file = Files.writeString(folder.resolve("in.txt"), "one\ntwo");
        RowParser oneModel =
                new RowParser(
                        RowParser.Api.CHAT, "", MAPPER.createObjectNode().put("model", "typo"));
        pool = (_, _) -> error(status, "no");

        assertThatThrownBy(() -> run(file, oneModel)).hasMessage("HTTP " + status);
        assertThat(folder.resolve("in.errors.jsonl")).doesNotExist();
    }

    @Test
    void outagesAndLimitsAreWaitedOutButARowThatAlwaysFailsEnds() throws Exception {
        AtomicInteger attempts = new AtomicInteger();
        pool =
                (path, json) -> {
                    if (new String(json, StandardCharsets.UTF_8).contains("poison")) {
                        return error(503, "worker_lost");
                    }
                    int attempt = attempts.incrementAndGet();
                    if (attempt <= 10) {
                        throw new IOException("down");
                    }
                    return attempt <= 30
                            ? error(attempt <= 20 ? 429 : 503, "wait")
                            : echo(path, json);
                };
        Path file = Files.writeString(folder.resolve("in.txt"), "poison\nfine");
        FutureTask<Void> job =
                new FutureTask<>(() -> {
                    run(file);
                    return null;
                });

        Thread.startVirtualThread(job);
        await().pollInterval(Duration.ofMillis(2))
                .until(() -> {
                    time.advance(Duration.ofMinutes(2));
                    return job.isDone();
                });

        job.get();
        assertThat(lines("in.results.jsonl")).hasSize(1);
        assertThat(lines("in.errors.jsonl"))
                .map(line -> line.at("/error/code").asString())
                .containsExactly("worker_lost");
    }

    @Test
    void aFileOfManyPartsIsRunWhole() throws Exception {
        run(
                Files.write(
                        folder.resolve("in.txt"),
                        IntStream.range(0, 4_000).mapToObj(i -> "x".repeat(200) + i).toList()));

        assertThat(lines("in.results.jsonl"))
                .hasSize(4_000)
                .map(line -> line.get("custom_id"))
                .doesNotHaveDuplicates();
    }

    @Test
    void theFirstRowWithAPrefixGoesAheadOfTheOthers() {
        PrefixScheduler scheduler = new PrefixScheduler();
        List<Row.Request> rows =
                IntStream.range(0, 6)
                        .mapToObj(i ->
                                (Row.Request)
                                        PARSER.parsePrompt(
                                                i,
                                                "s".repeat(200)
                                                        + String.valueOf(i % 2).repeat(200)
                                                        + i))
                        .toList();
        scheduler.addAll(rows);

        List<List<Integer>> rounds = new ArrayList<>();
        for (int round = 0; round < 3; round++) {
            List<Row.Request> ready =
                    Stream.generate(scheduler::poll).takeWhile(Objects::nonNull).toList();
            ready.forEach(scheduler::onFinished);
            rounds.add(ready.stream().map(Row::line).sorted().toList());
        }

        assertThat(rounds).containsExactly(List.of(0), List.of(1, 2, 4), List.of(3, 5));
    }

    @Test
    void theWindowGrowsUntilRequestsWaitAndShrinksToWhatThePoolAccepts() {
        ConcurrencyWindow window = new ConcurrencyWindow(ConcurrencyWindow.MAX_SIZE);
        int initial = window.size();

        IntStream.range(0, 100).forEach(_ -> window.onSuccess(10_100, 10_000));
        window.onSuccess(20_000, 10_000);
        assertThat(window.size()).isEqualTo(initial + 100);
        window.onRefused(initial + 10);
        assertThat(window.size()).isEqualTo(initial + 10);
        window.onSuccess(11_000, 0);
        window.onSuccess(20_000, 0);
        assertThat(window.size()).as("without timings").isEqualTo(initial + 11);
    }

    private Reply echo(String path, byte[] json) {
        JsonNode body = MAPPER.readTree(json);
        sent.add(body);
        return body.has("refuse") ? error(400, "bad") : reply(200, body);
    }

    private static Reply error(int status, String code) {
        return reply(status, MAPPER.valueToTree(Map.of("error", Map.of("code", code))));
    }

    private static Reply reply(int status, JsonNode body) {
        return new Reply(status, HttpHeaders.of(Map.of(), (_, _) -> true), body);
    }

    private void run(Path file) throws IOException, InterruptedException {
        run(file, PARSER);
    }

    private void run(Path file, RowParser parser) throws IOException, InterruptedException {
        ConcurrencyWindow window = new ConcurrencyWindow(ConcurrencyWindow.MAX_SIZE);
        try (ResultFiles files = new ResultFiles(ResultFiles.resultsOf(file));
                RowReader all = new RowReader(file, parser);
                RowReader rows = new RowReader(file, parser);
                BatchProgress progress = new BatchProgress(files.resume(all), time)) {
            new BatchJob(rows, files, new RowSender(pool, window, true, time), window, progress)
                    .run();
        }
    }

    private List<JsonNode> lines(String name) throws IOException {
        return Files.readAllLines(folder.resolve(name)).stream().map(MAPPER::readTree).toList();
    }
}
