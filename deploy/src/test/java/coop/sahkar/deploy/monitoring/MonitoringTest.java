package coop.sahkar.deploy.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.deploy.cli.Inside;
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
 * Alerts and the dashboard ask only for what coordinators and workers show; a metric that is
 * renamed would silence them.
 */
class MonitoringTest {
    private static final Path FOLDER = Path.of("src/main/monitoring");

    /** Prometheus makes these itself, of its scrape configuration and of the rules. */
    private static final Map<String, Set<String>> PROMETHEUS =
            Map.of("up", Set.of(), "ALERTS", Set.of("alertname", "alertstate", "severity"));

    private static final Set<String> OF_EVERY_TARGET = Set.of("job", "instance");

    /** Labels in texts, as rules write them and as Grafana does. */
    private static final Pattern IN_TEXT = Pattern.compile("(?:\\$labels\\.|\\{\\{)(\\w+)");

    private static final Pattern COMMAND = Pattern.compile("'sahkar ([^']+)'");

    private static Map<String, Set<String>> shown = Map.of();

    private final Map<String, Inside.Run> helps = new TreeMap<>();

    @BeforeAll
    static void look(@TempDir Path scratch) throws Exception {
        shown = new TreeMap<>(ShownMetrics.of(scratch).labels());
        shown.putAll(PROMETHEUS);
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

    /** What is wrong with an expression and the texts that name labels of what it finds. */
    private static List<String> faults(String expression, String texts) {
        List<String> faults = new ArrayList<>();
        PromQl read = PromQl.read(expression);
        Set<String> known = new TreeSet<>(OF_EVERY_TARGET);
        for (Selector selector : read.selectors()) {
            Set<String> labels = new TreeSet<>(OF_EVERY_TARGET);
            labels.addAll(shown.getOrDefault(selector.metric(), Set.of()));
            known.addAll(labels);
            if (!shown.containsKey(selector.metric())) {
                faults.add("no node exports " + selector.metric());
            } else if (!labels.containsAll(selector.labels().keySet())) {
                faults.add(selector + " has only the labels " + labels);
            }
        }
        Set<String> named = new TreeSet<>(read.grouping());
        IN_TEXT.matcher(texts).results().forEach(label -> named.add(label.group(1)));
        named.removeAll(known);
        named.forEach(label -> faults.add("no metric in " + expression + " has a label " + label));
        return faults;
    }

    @Test
    void alertsAskForWhatIsShown() {
        for (JsonNode alert : alerts()) {
            assertThat(faults(text(alert, "expr"), alert.get("annotations").toString()))
                    .as(text(alert, "alert"))
                    .isEmpty();
        }
    }

    @Test
    void theDashboardAsksForWhatIsShown() {
        JsonNode dashboard = new JsonMapper().readTree(FOLDER.resolve("sahkar-dashboard.json"));
        int asked = 0;
        for (JsonNode panel : dashboard.get("panels")) {
            for (JsonNode target : panel.path("targets")) {
                asked++;
                assertThat(faults(text(target, "expr"), text(target, "legendFormat")))
                        .as(text(panel, "title"))
                        .isEmpty();
            }
        }
        assertThat(asked).isGreaterThan(20);
    }

    @Test
    void outcomesAreThoseThatThereAre() throws Exception {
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
            commands.forEach(command -> exists(command.group(1).split(" ")));
        }
    }

    /** Its own help knows every word of a command, HOST:PORT and the like apart. */
    private void exists(String... words) {
        Inside.Run help =
                helps.computeIfAbsent(words[0], word -> Inside.run(Map.of(), word, "--help"));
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
            PromQl.read(text(alert, "expr")).selectors().stream()
                    .filter(selector -> selector.labels().containsKey("job"))
                    .forEach(selector -> assertThat(jobs).contains(selector.labels().get("job")));
        }
    }

    @Test
    void whatIsWrongIsFound() {
        assertThat(faults("sum by (le) (rate(sahkar_gone_total[5m]))", "")).hasSize(2);
        assertThat(faults("up{job=\"a\"} == 0 or sahkar_model_holders{blocks=\"1\"}", ""))
                .hasSize(1);
        assertThat(faults("sahkar_model_holders > 0", "{{ $labels.model }} {{colour}}")).hasSize(1);
        assertThatThrownBy(() -> PromQl.read("sum(rate(up[5m])")).hasMessageContaining("closes");
        assertThatThrownBy(() -> PromQl.read("sum(rat(up[5m]))")).hasMessageContaining("rat");
    }

    private static String text(JsonNode node, String field) {
        return node.path(field).asString("");
    }
}
