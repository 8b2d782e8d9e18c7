package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.Route;
import com.microsoft.playwright.options.WaitForSelectorState;
import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.testing.TestDefaults;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** An operator's pages in a pool of 5,000 accounts. The steps share the pool, in this order. */
class PeoplePagesIT extends AtAFollower {
    private static final int OLD_GUESTS = 4_800;
    private static final int RAIDERS = 200;
    private static final int SIGN_UP_THREADS = 16;

    private Visitor priya;

    private String recoveryCode = "";

    @BeforeEach
    void signUpADonor() throws Exception {
        run("policy", "set", "signup.open=on", "anonymous=on");
        publish();
        priya = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        priya.open("/invite");
        InBrowser.signUp(priya.page(), "Priya Khan");
        recoveryCode = priya.page().locator("#recovery-code").textContent();
        startWorker(priya, "attic", LENT_BYTES);
    }

    @TestFactory
    List<DynamicTest> pagesTellTheTruth() {
        return List.of(
                dynamicTest("a report after a restart", this::reportAfterARestart),
                dynamicTest("a failed request for the account", this::accountAfterAFailure),
                dynamicTest("a failed action", this::failedAction),
                dynamicTest("a suspended donor's machine", this::suspendedMachine),
                dynamicTest("a reinstated guest's chat", this::reinstatedChat),
                dynamicTest("a recovery", this::recovery),
                dynamicTest("a key after a recovery", this::keyAfterARecovery),
                dynamicTest("a guest's proposal", this::noProposalForGuests),
                dynamicTest("the last operator", this::lastOperator),
                dynamicTest("an applicant", this::applicant),
                dynamicTest("a person's names", this::names),
                dynamicTest("a raid", this::raid),
                dynamicTest("a lockdown", this::lockdown),
                dynamicTest("many keys", this::manyKeys),
                dynamicTest("a page that has emptied", this::emptiedPage),
                dynamicTest("the record", this::record),
                dynamicTest("an unavailable publication", this::unavailablePublication),
                dynamicTest("the handover", this::handOver));
    }

    private PoolState state() {
        return coordinators.getLast().coordinator().pool().state();
    }

    private void apply(Command command) {
        var log = (ReplicatedLog) coordinators.getFirst().coordinator().pool();
        assertThat(log.propose(command)).isEmpty();
    }

    /** Signs guests up in the log, since the gateway takes five per hour from this address. */
    private void addGuests(String prefix, int count, Duration ago) {
        long at = TestDefaults.TIME.unixMillis() - ago.toMillis();
        try (ExecutorService threads = Executors.newFixedThreadPool(SIGN_UP_THREADS)) {
            IntStream.range(0, count)
                    .mapToObj(n -> prefix + n)
                    .forEach(name -> threads.execute(() -> addGuest(name, at)));
        }
        await().until(() -> state().accounts().findByName(prefix + (count - 1)).isPresent());
    }

    private void addGuest(String name, long atMillis) {
        String hash = ApiKeyFormat.hash(name);
        String id = hash.substring(0, 16);
        apply(
                new Command.SignUp(
                        "",
                        "acct-" + id,
                        name,
                        "key-" + id,
                        hash,
                        atMillis,
                        Optional.empty(),
                        hash,
                        hash));
    }

    private Page operate(String section) {
        operator.open("/operate?" + section);
        return operator.page();
    }

    private Locator rows(String table) {
        return operator.page().locator("table.%s tbody tr".formatted(table));
    }

    private void awaitRows(String table, int count) {
        operator.page().waitForCondition(() -> rows(table).count() == count);
    }

    private void reportAfterARestart() throws Exception {
        priya.open("/");
        await().until(() -> coordinators.getLast().coordinator().models().getFirst().getReady());
        priya.ask("What is a pool?");
        priya.awaitReply().getByText("a guest took part").waitFor();
        leave(operator);
        Page page = priya.page();
        page.context().setOffline(true);
        restartFollower();
        page.context().setOffline(false);
        page.waitForCondition(() ->
                page.evaluate(
                                "fetch('v1/account', { headers: { authorization: `Bearer ${localStorage['sahkar.key']}` } }).then((reply) => reply.ok, () => false)")
                        .equals(true));

        click(priya.awaitReply(), "Report");
        click(priya.awaitReply(), "Spam");

        priya.awaitReply().getByText("Reported.").waitFor();
    }

    private void accountAfterAFailure() {
        Page page = priya.page();
        page.route("**/v1/account", Route::abort, new Page.RouteOptions().setTimes(1));
        priya.open("/account");
        page.getByText("You are \u2068priya-khan").waitFor();
    }

    private void failedAction() throws Exception {
        Visitor flaky = visitor(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        flaky.setApiKey((String) operate("people").evaluate("localStorage['sahkar.key']"));
        Page page = flaky.page();
        flaky.open("/operate?people");
        page.route("**/v1/people/suspend*", Route::abort, new Page.RouteOptions().setTimes(1));
        click(page.locator(".people"), "Suspend");
        page.getByLabel("Reason, for the public record").first().fill("Spam");
        confirm(page);

        page.getByText("The pool did not answer").waitFor();
        flaky.screenshot("open-pool/failed-action");
        confirm(page);
        page.locator(".people small").getByText("Spam").waitFor();
        leave(flaky);
    }

    private void suspendedMachine() throws Exception {
        run("people", "suspend", "priya-khan", "--reason", "Spam");
        Page page = operate("machines");
        page.getByText("its account is suspended").waitFor();
        assertThat(page.getByText("Readmit").count()).isZero();
        assertThat(page.locator(".findings").textContent()).doesNotContain("excluded", "offline");
        review(operator, "suspended-machine");
    }

    private void reinstatedChat() {
        priya.open("/");
        priya.page().locator(".suspension").waitFor();
        run("people", "reinstate", "priya-khan");
        priya.page().waitForCondition(() -> priya.page().locator(".suspension").count() == 0);
    }

    private void recovery() throws Exception {
        leave(priya);
        Visitor phone = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        phone.open("/account");
        click(phone.page().locator("#content"), "Sign in");
        phone.page().locator(".key-prompt input").fill(recoveryCode);
        phone.page().locator(".key-prompt input").press("Enter");

        assertThat(phone.page().locator(".key-prompt #new-key").textContent())
                .isEqualTo(phone.page().evaluate("localStorage['sahkar.key']"));
        review(phone, "new-key");
        leave(phone);
    }

    private void keyAfterARecovery() {
        String key = run("keys", "create", "--account", "priya-khan");
        Page page = priya.page();
        priya.open("/account");
        click(page.locator("#content"), "Sign in");
        page.locator(".key-prompt input").focus();
        page.keyboard().insertText(key);
        page.keyboard().press("Enter");
        page.getByText("You are \u2068priya-khan").waitFor();
    }

    private void noProposalForGuests() {
        priya.open("/together?rules");
        priya.page()
                .locator(".policy-form")
                .waitFor(new Locator.WaitForOptions().setState(WaitForSelectorState.ATTACHED));
        assertThat(priya.page().locator(".policy-form :is(:read-write, select:enabled)").count())
                .isZero();
        leave(priya);
    }

    private void lastOperator() {
        operate("people").getByText("The last operator’s key").waitFor();
    }

    private String priyasId() {
        return state().accounts().findByName("priya-khan").orElseThrow().id();
    }

    private void applicant() {
        apply(
                new Command.SetProfileField(
                        priyasId(),
                        DonorProfile.Field.APPLICATION,
                        "Hello",
                        TestDefaults.TIME.unixMillis()));
        Page page = operate("overview");
        page.locator(".findings li")
                .filter(new Locator.FilterOptions().setHasText("application"))
                .locator("a")
                .click();
        awaitRows("people", 1);
        assertThat(rows("people").textContent()).contains("priya-khan", "Hello");
    }

    private void names() {
        apply(
                new Command.SetProfileField(
                        priyasId(), DonorProfile.Field.PUBLIC_NAME, "Night Owl", 0));
        for (String search : List.of("Priya Khan", "night owl", "attic")) {
            operate("people");
            awaitRows("people", 2);
            operator.page().getByLabel("Find a person").fill(search);
            awaitRows("people", 1);
        }
        rows("people").getByText("1 machine").click();
        operator.page().locator("[aria-labelledby=machines] tbody").getByText("attic").waitFor();
    }

    /** Six clicks. Priya has signed up in the same hour, and is the honest newcomer. */
    private void raid() throws Exception {
        leave(operator);
        addGuests("regular", OLD_GUESTS, Duration.ofDays(20));
        addGuests("raider", RAIDERS, Duration.ZERO);
        Page page = operate("overview");
        Locator surge =
                page.locator(".findings li")
                        .filter(new Locator.FilterOptions().setHasText("201 guests signed up"));
        surge.waitFor();
        review(operator, "raid-overview");

        surge.locator("a").click();
        click(page.locator(".selection"), "Select all 201");
        page.getByText("201 selected.").waitFor();
        page.getByLabel("Find a person").click();
        page.keyboard().type("Priya");
        awaitRows("people", 1);
        page.getByLabel("Select \u2068priya-khan").uncheck();
        addGuests("latecomer", 1, Duration.ofSeconds(-2));
        click(page.locator(".selection"), "Delete");
        page.getByText("Accounts that this changes: 200.").waitFor();
        review(operator, "raid-confirmation");
        confirm(page);

        await().until(() -> state().guests().size() == OLD_GUESTS + 2);
        assertThat(state().guests()).map(Account::name).contains("priya-khan", "latecomer0");
        page.getByLabel("Find a person").clear();
        awaitRows("people", 2);
        review(operator, "raid-over");
    }

    private void lockdown() throws Exception {
        Page page = operate("moderation");
        click(page.locator("#content"), "Start a lockdown");
        page.locator("[aria-labelledby=lockdown]").getByLabel("Reason").fill("A raid");
        confirm(page);
        page.getByText("locked out: 2.").waitFor();
        page.getByText("Show these accounts").last().click();
        awaitRows("people", 2);
        assertThat(rows("people").allTextContents()).allMatch(row -> row.contains("locked out"));
        review(operator, "locked-out");
        run("lockdown", "off");
    }

    private void manyKeys() throws Exception {
        Page page = operate("people");
        awaitRows("keys", 25);
        review(operator, "many-people");
        page.locator("[aria-labelledby=keys] input[type=search]").fill("Night Owl");
        awaitRows("keys", 3);
    }

    private void emptiedPage() {
        addGuests("batch", 26, Duration.ofDays(2));
        Page page = operate("people");
        page.getByLabel("Find a person").fill("batch");
        page.getByText("1 to 25 of 26").waitFor();
        click(page.locator("[aria-labelledby=people]"), "Next");
        awaitRows("people", 1);

        assertThat(
                        run(
                                "people",
                                "delete",
                                "--search",
                                "batch",
                                "--except",
                                "batch1,batch2",
                                "--yes"))
                .startsWith("Deleted 24 accounts");

        awaitRows("people", 2);
    }

    private void record() throws Exception {
        operator.open("/together?record");
        Locator record = operator.page().locator(".record");
        record.getByText("Accounts deleted").first().waitFor();
        assertThat(record.textContent()).contains("lockdown").doesNotContain("signed up");
        review(operator, "record-kinds");
        operator.page().locator("[aria-labelledby=record] select").selectOption("routine");
        operator.page().waitForCondition(() -> record.getByText("Accounts deleted").count() == 0);
        assertThat(record.locator("li").count()).isEqualTo(15);
    }

    private void unavailablePublication() {
        Page page = operator.page();
        String served =
                """
                {"files":[],"data":[{"id":"p","model":"gone","step":"served","notes":[],"full_id":"gone@1"}]}
                """;
        page.route(
                "**/v1/publications",
                route -> route.fulfill(new Route.FulfillOptions().setBody(served)));
        operate("models").getByText("is not available now").waitFor();
        page.unrouteAll();
    }

    private void handOver() throws Exception {
        List.of("bela", "chen").forEach(name -> run("keys", "create", "--account", name));
        Page page = operate("settings");
        page.locator("details:has([id='votes.members_decide']) summary").click();
        page.locator("[id='votes.members_decide']").selectOption("on");
        page.getByText("Only their vote can undo it").waitFor();
        review(operator, "handover");
        page.locator(".apply button").click();

        page.waitForCondition(() -> page.locator(".policy-form").count() == 0);
        InBrowser.selectTab(page, "Models");
        page.getByText("The members choose the models").waitFor();
        assertThat(page.locator("input[name=model]").count()).isZero();
    }
}
