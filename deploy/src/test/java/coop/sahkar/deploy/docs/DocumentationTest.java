package coop.sahkar.deploy.docs;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/**
 * Checks that everything the documentation mentions exists, and that everything that exists is
 * documented.
 */
class DocumentationTest {
    private static final Pattern RUN_BY = Pattern.compile("run by (\\w+)");
    private static final Pattern REASON = Pattern.compile("not run: .{5,}");
    private static final Pattern OPTION = Pattern.compile("(?<![\\w-])--[a-z][a-z-]+");
    private static final Pattern VARIABLE = Pattern.compile("SAHKAR_[A-Z_]+");
    private static final Pattern SETTING =
            Pattern.compile("\\b(?:pool|ledger|votes|tiers)\\.(?:\\w+\\.)?[a-z]+_[a-z_]+");
    private static final Pattern ROUTE =
            Pattern.compile("(?:(?<=GET |POST |DELETE |:7311)|^)/[a-z][\\w/{}-]*(?![\\w.])");
    private static final Pattern TYPE = Pattern.compile("^([A-Z]\\w*[a-z]\\w*)(?![\\w: /-])");
    private static final Pattern TEST_CLASS =
            Pattern.compile("\\b[A-Z]\\w*[a-z]\\w*(?:Test|IT)\\b");

    /** An abbreviated commit hash, unless it ends a build id or is an invitation's id. */
    private static final Pattern COMMIT =
            Pattern.compile("(?<!\\d{12}\\.|inv-)\\b(?=\\d*[a-f])(?=[a-f]*\\d)[0-9a-f]{7,12}\\b");

    private static final Pattern PRODUCT_TEXT =
            Pattern.compile(".*\\.(java|js|html|sh|ps1|cmd)|sahkar|README");

    private static final int MAX_WORDS_PER_PAGE = 2500;

    /** Options of other programs that the documentation mentions. */
    private static final Set<String> FOREIGN_OPTIONS =
            Set.of(
                    "--server",
                    "--add-host",
                    "--build-arg",
                    "--cacert",
                    "--download-java",
                    "--no-start",
                    "--now",
                    "--pty",
                    "--service",
                    "--uid",
                    "--cpus",
                    "--stop-timeout");

    /** Matches command lines of other programs. */
    private static final Pattern OTHER_PROGRAM =
            Pattern.compile("(curl|docker|sha256sum|promtool|cp|claude|lm_eval|\\.ci/\\w+) .*");

    /** Types of the JDK and Jackson that the documentation mentions. */
    private static final Set<String> FOREIGN_TYPES =
            Set.of(
                    "BigDecimal",
                    "BigInteger",
                    "Calendar",
                    "Currency",
                    "Date",
                    "Flow",
                    "IllegalArgumentException",
                    "JsonNode",
                    "Locale",
                    "Object",
                    "Optional",
                    "OptionalDouble",
                    "OptionalInt",
                    "OptionalLong",
                    "Path",
                    "String");

    private static final String GENERATED = "<!-- written by DocumentationTest -->\n";

    /** It lists every route, but describes none. */
    private static final String ACCESS_PAGE = "docs/internals/access.md";

    private static final String UPGRADE_PAGE = "docs/upgrade.md";

    private static List<Page> pages = List.of();
    private static Commands commands = new Commands();

    @BeforeAll
    static void read() throws IOException {
        pages = Page.all();
    }

    @Test
    void linksResolve() throws IOException {
        Map<Path, Page> known = new TreeMap<>();
        pages.forEach(page -> known.put(page.file(), page));
        List<String> dead = new ArrayList<>();
        for (Page page : pages) {
            for (String link : page.links()) {
                if (!link.contains("://") && !resolves(page, link, known)) {
                    dead.add(page.file() + ": " + link);
                }
            }
        }
        assertThat(dead).isEmpty();
    }

    private static boolean resolves(Page page, String link, Map<Path, Page> known) {
        String[] parts = link.split("#", 2);
        Path file = parts[0].isEmpty() ? page.file() : page.file().resolveSibling(parts[0]);
        Page target = known.get(file.normalize());
        return Files.exists(Page.ROOT.resolve(file))
                && (parts.length == 1 || (target != null && target.anchors().contains(parts[1])));
    }

    @Test
    void handWrittenUserPagesAreShort() {
        assertThat(pages)
                .filteredOn(page -> page.isForUsers() && !page.text().contains(GENERATED))
                .filteredOn(page -> !page.file().endsWith("docs/api.md"))
                .extracting(page -> Map.entry(page.file(), page.wordCount()))
                .isNotEmpty()
                .filteredOn(words -> words.getValue() > MAX_WORDS_PER_PAGE)
                .as("pages over %s words; split them by topic", MAX_WORDS_PER_PAGE)
                .isEmpty();
    }

    @Test
    void userPagesNameNoTestClasses() {
        List<String> named = new ArrayList<>();
        for (Page page : pages) {
            if (page.isForUsers()) {
                TEST_CLASS
                        .matcher(page.visibleText())
                        .results()
                        .forEach(test -> named.add(page.file() + ": " + test.group()));
            }
        }
        assertThat(named).as("test classes; name them in docs/internals instead").isEmpty();
    }

    /** Users know a release by its version. Link targets count too. */
    @Test
    void onlyTheUpgradePageNamesCommits() throws IOException {
        List<String> named = new ArrayList<>();
        for (Page page : pages) {
            if (page.isForUsers() && !page.file().endsWith(UPGRADE_PAGE)) {
                commitsIn(page.text()).forEach(commit -> named.add(page.file() + ": " + commit));
            }
        }
        // Code has other hexadecimal numbers, so only the commits of releases count there.
        Set<String> released = commitsIn(Files.readString(Page.ROOT.resolve(UPGRADE_PAGE)));
        assertThat(released).isNotEmpty();
        for (Path file : SourceIndex.filesIn("src/main")) {
            if (PRODUCT_TEXT.matcher(file.getFileName().toString()).matches()) {
                released.stream()
                        .filter(Files.readString(file)::contains)
                        .forEach(commit -> named.add(file + ": " + commit));
            }
        }
        assertThat(named).as("commits; name a version, or link to %s", UPGRADE_PAGE).isEmpty();
    }

    private static Set<String> commitsIn(String text) {
        return COMMIT.matcher(text)
                .results()
                .map(MatchResult::group)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    @Test
    void examplesAreRunOrSayWhyNot() throws IOException {
        SourceIndex product = SourceIndex.read();
        assertThat(examples().filter(example -> !example.runs()))
                .allMatch(example ->
                        REASON.matcher(example.marker()).matches()
                                || RUN_BY.matcher(example.marker()).matches());
        List<String> untested = new ArrayList<>();
        for (Example example : examples().toList()) {
            Matcher test = RUN_BY.matcher(example.marker());
            if (test.matches()) {
                example.commands().stream()
                        .map(commands::commandAndAction)
                        .filter(action -> !product.testRuns(test.group(1), action))
                        .forEach(action ->
                                untested.add(example + " is not run by that test: " + action));
            }
        }
        assertThat(untested).isEmpty();
        assertThat(examples().filter(Example::runs)).allMatch(one -> one.language().isEmpty());
    }

    /** Includes examples that are never run. */
    @Test
    void documentedCommandsParse() {
        Stream<List<String>> inProse =
                pages.stream()
                        .flatMap(page -> page.code().stream())
                        .flatMap(code -> Example.commands(code).stream());
        Map<List<String>, String> errors =
                new TreeMap<>(java.util.Comparator.comparing(List::toString));
        Stream.concat(examples().flatMap(example -> example.commands().stream()), inProse)
                .distinct()
                .forEach(arguments -> errors.put(arguments, commands.parseError(arguments)));
        errors.values().removeIf(String::isEmpty);
        assertThat(errors).isEmpty();
    }

    @Test
    void documentedNamesExist() throws IOException {
        SourceIndex product = SourceIndex.read();
        Set<String> options = new TreeSet<>(FOREIGN_OPTIONS);
        Set<String> variables = new TreeSet<>();
        commands.all()
                .forEach((name, command) ->
                        Commands.options(command)
                                .forEach(option -> {
                                    options.addAll(List.of(option.names()));
                                    variables.addAll(Commands.variables(name, option));
                                }));
        assertAllKnown(OPTION, options::contains, code -> !OTHER_PROGRAM.matcher(code).matches());
        assertAllKnown(
                VARIABLE, name -> variables.contains(name) || product.mentions(name), _ -> true);
        Set<String> settings = SourceIndex.settings().keySet();
        assertAllKnown(
                SETTING,
                name -> settings.contains(name.replaceFirst("^tiers\\.\\w+", "tiers.member")),
                _ -> true);
        Set<String> routes = SourceIndex.routes();
        assertAllKnown(
                ROUTE,
                path -> routes.stream().anyMatch(route -> under(route, path)),
                code -> !code.matches("/(data|etc|srv|usr|v3).*"));
        Set<String> types = product.types();
        assertAllKnown(
                TYPE, name -> types.contains(name) || FOREIGN_TYPES.contains(name), _ -> true);
    }

    /** True if the route equals the documented path or lies below it. */
    private static boolean under(String route, String path) {
        return (route + "/").startsWith(path.endsWith("/") ? path : path + "/");
    }

    /** Fails if the documentation mentions a name of this kind that is not known. */
    private static void assertAllKnown(
            Pattern kind, Predicate<String> known, Predicate<String> included) {
        Function<MatchResult, String> name =
                found -> found.groupCount() == 0 ? found.group() : found.group(1);
        Map<String, List<String>> unknown = new TreeMap<>();
        for (Page page : pages) {
            List<String> names =
                    page.code().stream()
                            .filter(included)
                            .flatMap(code -> kind.matcher(code).results().map(name))
                            .filter(known.negate())
                            .toList();
            if (!names.isEmpty()) {
                unknown.put(page.file().toString(), names);
            }
        }
        assertThat(unknown).as("documented names that do not exist").isEmpty();
    }

    @Test
    void routesAndSettingsAreDocumented() throws IOException {
        String all =
                pages.stream()
                        .filter(page -> !page.file().endsWith(ACCESS_PAGE))
                        .map(Page::text)
                        .collect(Collectors.joining());
        assertThat(SourceIndex.routes()).allMatch(all::contains);
        SourceIndex.settings()
                .forEach((name, value) -> {
                    String row =
                            name.startsWith("tiers.")
                                    ? "`%s`".formatted(name.replaceFirst("\\.\\w+", ".NAME"))
                                    : "| `%s` | %s |".formatted(name, value);
                    assertThat(all).as("a table row with the default value").contains(row);
                });
    }

    @Test
    void thePageOfCommandsListsThemAll() throws IOException {
        assertGenerated("docs/commands.md", CommandsPage.of(commands));
    }

    @Test
    void theAccessPageListsEveryOperation() throws IOException {
        assertGenerated(ACCESS_PAGE, AccessPage.tables());
    }

    @Test
    void theApiPageListsEverySamplerParameter() throws IOException {
        assertGenerated("docs/api.md", SamplerTable::regenerate);
    }

    /** Checks the part of a page after its introduction. */
    private static void assertGenerated(String page, String content) throws IOException {
        assertGenerated(
                page, text -> text.substring(0, text.indexOf(GENERATED)) + GENERATED + content);
    }

    /**
     * Checks that generating a page changes nothing. To regenerate it: {@code ./mvnw -pl deploy -am
     * test -Dtest=DocumentationTest -Dsahkar.docs.update=true}.
     */
    private static void assertGenerated(String page, UnaryOperator<String> generate)
            throws IOException {
        Path file = Page.ROOT.resolve(page);
        String expected = generate.apply(Files.readString(file));
        if (Boolean.getBoolean("sahkar.docs.update")) {
            Files.writeString(file, expected);
        }
        assertThat(Files.readString(file))
                .as("%s; regenerate it with -Dsahkar.docs.update=true", page)
                .isEqualTo(expected);
    }

    private static Stream<Example> examples() {
        return pages.stream().flatMap(page -> page.examples().stream());
    }
}
