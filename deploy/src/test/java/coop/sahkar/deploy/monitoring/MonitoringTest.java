package coop.sahkar.deploy.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.monitoring.PromQl.Selector;
import coop.sahkar.proto.v1.ProblemCode;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.dataformat.yaml.YAMLMapper;

/**
 * Checks that alerts and the dashboard query only metrics that coordinators and workers export;
 * renaming a metric would silently break them.
 */
class MonitoringTest {
    private static final Path FOLDER = Path.of("src/main/monitoring");

    /** Metrics that Prometheus generates itself, from its scrape configuration and the rules. */
    private static final Map<String, Set<String>> BUILT_IN_METRICS =
            Map.of("up", Set.of(), "ALERTS", Set.of("alertname", "alertstate", "severity"));

    private static final Set<String> TARGET_LABELS = Set.of("job", "instance");

    /** A label reference in an alert annotation or a Grafana legend. */
    private static final Pattern TEMPLATE_LABEL = Pattern.compile("(?:\\$labels\\.|\\{\\{)(\\w+)");

    private static final Pattern COMMAND = Pattern.compile("'sahkar ([^']+)'");

    private static Map<String, Set<String>> exported = Map.of();

    private final Map<String, InProcessCli.Run> helpByCommand = new TreeMap<>();

    @BeforeAll
    static void scrapeMetrics(@TempDir Path scratch) throws Exception {
        exported = new TreeMap<>(ExportedMetrics.of(scratch).labels());
        exported.putAll(BUILT_IN_METRICS);
    }

    private static JsonNode yaml(String file) {
        return new YAMLMapper().readTree(FOLDER.resolve(file));
    }

    private static List<JsonNode> alerts() {
        List<JsonNode> alerts = new ArrayList<>();
        yaml("sahkar.rules.yml").get("groups").forEach(g -> g.get("rules").forEach(alerts::add));
        assertThat(alerts).hasSizeGreaterThan(5);
        return alerts;
    }

    /**
     * Returns the unknown metrics and labels in an expression and in the text templates that refer
     * to its labels.
     */
    private static List<String> findProblems(String expression, String texts) {
        List<String> problems = new ArrayList<>();
        PromQl query = PromQl.parse(expression);
        Set<String> known = new TreeSet<>(TARGET_LABELS);
        for (Selector selector : query.selectors()) {
            Set<String> labels = new TreeSet<>(TARGET_LABELS);
            labels.addAll(exported.getOrDefault(selector.metric(), Set.of()));
            known.addAll(labels);
            if (!exported.containsKey(selector.metric())) {
                problems.add("no node exports " + selector.metric());
            } else if (!labels.containsAll(selector.labels().keySet())) {
                problems.add(selector + " has only the labels " + labels);
            }
        }
        Set<String> named = new TreeSet<>(query.grouping());
        TEMPLATE_LABEL.matcher(texts).results().forEach(label -> named.add(label.group(1)));
        named.removeAll(known);
        named.forEach(
                label -> problems.add("no metric in " + expression + " has a label " + label));
        return problems;
    }

    @Test
    void alertsQueryOnlyExportedMetrics() {
        for (JsonNode alert : alerts()) {
            assertThat(findProblems(text(alert, "expr"), alert.get("annotations").toString()))
                    .as(text(alert, "alert"))
                    .isEmpty();
        }
    }

    @Test
    void theDashboardQueriesOnlyExportedMetrics() {
        JsonNode dashboard = new JsonMapper().readTree(FOLDER.resolve("sahkar-dashboard.json"));
        int queries = 0;
        for (JsonNode panel : dashboard.get("panels")) {
            for (JsonNode target : panel.path("targets")) {
                queries++;
                assertThat(findProblems(text(target, "expr"), text(target, "legendFormat")))
                        .as(text(panel, "title"))
                        .isEmpty();
            }
        }
        assertThat(queries).isGreaterThan(20);
    }

    @Test
    void queriesUseOnlyExistingOutcomes() throws Exception {
        Set<String> outcomes = new TreeSet<>(Set.of("finished", "abandoned"));
        Arrays.stream(ProblemCode.values())
                .map(code -> code.name().replace("PROBLEM_CODE_", "").toLowerCase(Locale.ROOT))
                .forEach(outcomes::add);
        String all =
                Files.readString(FOLDER.resolve("sahkar.rules.yml"))
                        + Files.readString(FOLDER.resolve("sahkar-dashboard.json"));
        List<MatchResult> found =
                Pattern.compile("outcome=~?\\\\?\"([a-z_|]+)").matcher(all).results().toList();
        assertThat(found)
                .isNotEmpty()
                .allSatisfy(match -> assertThat(outcomes).contains(match.group(1).split("\\|")));
    }

    @Test
    void everyAlertSaysWhatToDo() {
        for (JsonNode alert : alerts()) {
            String name = text(alert, "alert");
            assertThat(name).startsWith("Sahkar");
            assertThat(text(alert, "for")).as(name).matches("\\d+[mh]");
            assertThat(text(alert.get("labels"), "severity")).as(name).isIn("page", "ticket");
            assertThat(text(alert.get("annotations"), "summary")).as(name).endsWith(".");
            List<MatchResult> commands =
                    COMMAND.matcher(text(alert.get("annotations"), "description"))
                            .results()
                            .toList();
            assertThat(commands).as(name).isNotEmpty();
            commands.forEach(command -> assertCommandExists(command.group(1).split(" ")));
        }
    }

    /**
     * Asserts that the command's help mentions each of its words, except placeholders such as
     * HOST:PORT.
     */
    private void assertCommandExists(String... words) {
        InProcessCli.Run help =
                helpByCommand.computeIfAbsent(
                        words[0], word -> InProcessCli.run(Map.of(), word, "--help-all"));
        assertThat(help.exitCode()).as(String.join(" ", words)).isZero();
        assertThat(help.out())
                .contains(Arrays.stream(words).filter(w -> w.matches("[a-z]+")).toList());
    }

    @Test
    void prometheusFindsTheRulesAndTheRulesTheirJobs() throws Exception {
        JsonNode configuration = yaml("prometheus.yml");
        assertThat(configuration.get("rule_files"))
                .allMatch(file -> Files.exists(FOLDER.resolve(file.stringValue())));
        Set<String> jobs = new TreeSet<>();
        configuration.get("scrape_configs").forEach(job -> jobs.add(text(job, "job_name")));
        for (JsonNode alert : alerts()) {
            PromQl.parse(text(alert, "expr")).selectors().stream()
                    .filter(selector -> selector.labels().containsKey("job"))
                    .forEach(selector -> assertThat(jobs).contains(selector.labels().get("job")));
        }
    }

    @Test
    void invalidQueriesAreDetected() {
        assertThat(findProblems("sum by (le) (rate(sahkar_gone_total[5m]))", "")).hasSize(2);
        assertThat(findProblems("up{job=\"a\"} == 0 or sahkar_model_holders{blocks=\"1\"}", ""))
                .hasSize(1);
        assertThat(findProblems("sahkar_model_holders > 0", "{{ $labels.model }} {{colour}}"))
                .hasSize(1);
        assertThatThrownBy(() -> PromQl.parse("sum(rate(up[5m])")).hasMessageContaining("closes");
        assertThatThrownBy(() -> PromQl.parse("sum(rat(up[5m]))")).hasMessageContaining("rat");
    }

    private static String text(JsonNode node, String field) {
        return node.path(field).asString("");
    }
}
