package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.BoundingBox;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** The first week of an open pool, in browsers. */
class OpenPoolPagesIT extends AtAFollower {
    private static final String DESCRIPTION = "Free models for the \"Banyan\" forum & its friends";
    private static final String TERMS = "No spam, and nothing unlawful.";

    @Test
    void everyChoreOfTheFirstWeekTakesOnePage() throws Exception {
        Visitor uma = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        Visitor lina = visitor(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        open(uma);
        String recoveryCode = getAKey(uma);
        lend(lina);
        Visitor hog = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        slowAHog(hog);
        ban(hog);
        announce(lina);
        report(uma);
        recover(uma, recoveryCode);
        admit(lina);
        endARaid(hog, lina);
        delete(uma);
        readTheRecord();
    }

    private void open(Visitor visitor) throws Exception {
        Page page = operator.page();
        operator.open("/operate?settings");
        page.getByLabel("Pool name").fill("Banyan");
        page.getByLabel("Pool description").fill(DESCRIPTION);
        page.getByLabel("Operator’s contact").fill("asha@example.org, https://example.org/forum.");
        page.getByLabel("Terms, shown at sign-up").fill(TERMS);
        page.getByText("Apply 4 changes").click();
        page.locator(".brand").getByText("Banyan").waitFor();
        click(page.locator("main"), "Open the pool");
        review(operator, "open");
        confirm(page);
        page.getByText("Anyone can sign up.").waitFor();
        publish();

        visitor.open("/");
        Locator outage = visitor.page().locator(".outage");
        outage.getByText("none is online").waitFor();
        assertThat(outage.textContent()).as("commands").doesNotContain("sahkar invite");

        operator.open("/join");
        operator.page().getByText("Get an install command").click();
        startWorker(operator, "asha-pc", LENT_BYTES);
        await().until(() -> coordinators.getLast().coordinator().models().getFirst().getReady());
    }

    private String getAKey(Visitor uma) throws Exception {
        Page page = uma.page();
        uma.open("/");
        page.getByText("Machines online").waitFor();
        assertThat(page.locator("meta[property='og:description']").getAttribute("content"))
                .isEqualTo(DESCRIPTION);
        assertThat(page.locator("meta[property='og:title']").getAttribute("content"))
                .isEqualTo("Banyan");
        assertThat(
                        page.locator(".open-pool .muted a")
                                .evaluateAll("links => links.map(a => a.href)"))
                .isEqualTo(List.of("mailto:asha@example.org", "https://example.org/forum"));
        assertWarningAboveTheFold(page);
        review(uma, "front");
        uma.ask("What is a worker?");
        assertThat(uma.awaitReply().textContent()).contains("Only members’ machines");
        assertWarningAboveTheFold(page);

        click(page.locator(".sidebar"), "New chat");
        page.getByText("Get a free key").click();
        page.getByText(TERMS).waitFor();
        assertWarningAboveTheFold(page);
        review(uma, "sign-up");
        InBrowser.signUp(page, "uma");
        String code = page.locator("#recovery-code").textContent();
        review(uma, "signed-up");

        uma.open("/together?record");
        page.getByText("Only members can read the record").waitFor();
        InBrowser.selectTab(page, "Members");
        page.getByText("Names are shown to members")
                .or(page.getByText("Nobody has computed"))
                .waitFor();
        review(uma, "guest-together");
        uma.open("/account");
        page.getByText("Tokens today (limit: ").waitFor();
        click(page.locator("main"), "Codex");
        page.getByText("Create a key for agents").click();
        page.locator(".keys").getByText("Only machines of \u2068members").waitFor();
        assertThat(page.locator("#snippet").textContent()).contains("SAHKAR_AGENT_KEY");
        review(uma, "guest-account");
        leave(uma);
        return code;
    }

    private void lend(Visitor lina) throws Exception {
        Page page = lina.page();
        lina.open("/");
        page.getByText("Lend your GPU").click();
        page.getByText("Create an account").click();
        InBrowser.signUp(page, "lina");
        startWorker(lina, "lina-pc", LENT_BYTES);
        lina.open("/account");
        page.locator(".own-machines").getByText("online").waitFor();
        page.locator(".own-machines small")
                .getByText(Pattern.compile("^It (is|serves) "))
                .waitFor();
        page.getByText("at least 1× as often").waitFor();
        page.locator(".own-machines").scrollIntoViewIfNeeded();
        lina.screenshot("open-donor");
        leave(lina);
    }

    private void slowAHog(Visitor hog) throws Exception {
        signUp(hog, "/invite", "hog");
        Page page = operator.page();
        operator.open("/operate?people");
        page.getByLabel("Find a person").fill("hog");
        page.waitForCondition(() -> page.locator(".people tbody tr").count() == 1);
        click(person("hog"), "Change limits");
        person("hog").locator("select").selectOption("slow");
        confirm(page);
        person("hog").getByText("\u2068slow").waitFor();
        hog.open("/account");
        hog.page().getByText("Requests this minute (limit: 1)").waitFor();
        leave(hog);
    }

    private void ban(Visitor hog) throws Exception {
        Page page = operator.page();
        page.getByLabel("Find a person").clear();
        person("uma").waitFor();
        click(person("hog"), "Suspend");
        page.getByLabel("Reason, for the public record").fill("Scripted spam");
        page.getByLabel("Block their sign-up network").selectOption("86400");
        review(operator, "suspend");
        confirm(page);
        person("hog").getByText("Scripted spam").waitFor();
        review(operator, "people");

        hog.open("/account");
        hog.page().locator(".suspension").getByText("Scripted spam").waitFor();
        review(hog, "suspended");
        hog.open("/invite");
        InBrowser.signUp(hog.page(), "hog2");
        hog.page().getByText("blocked your network").waitFor();
        hog.expectStatus(403);

        // All these browsers share one address.
        InBrowser.selectTab(page, "Moderation");
        click(page.locator(".blocks"), "Unblock");
        confirm(page);
        page.waitForCondition(() -> page.locator(".blocks").count() == 0);
    }

    private void announce(Visitor donor) {
        Page page = operator.page();
        page.getByLabel("Text for users and donors").fill("Maintenance on <b>Sunday</b>");
        page.getByText("Show the notice").click();
        page.locator(".notices").waitFor();
        donor.open("/pool");
        donor.page().locator(".notices").getByText("Maintenance on <b>Sunday</b>").waitFor();
    }

    private void report(Visitor uma) throws Exception {
        Page page = uma.page();
        uma.open("/");
        uma.openSettings();
        page.locator(".served-by summary").click();
        page.getByLabel("Only machines of these accounts").fill("lina");
        page.keyboard().press("Escape");
        awaitEndOfProbation();
        uma.ask("What is a pool?");
        Locator reply = uma.awaitReply();
        reply.getByText("a guest took part").waitFor();
        click(reply, "Report");
        review(uma, "report");
        click(reply, "Spam");
        reply.getByText("Reported.").waitFor();

        operator.open("/operate?moderation");
        Locator donor = operator.page().locator(".reports tbody tr");
        assertThat(donor.textContent()).contains("lina", "guest", "Spam: 1");
        review(operator, "moderation");
    }

    private void awaitEndOfProbation() {
        Coordinator follower = coordinators.getLast().coordinator();
        RouteQuery query =
                RouteQuery.newSession(follower.models().getFirst().getModelId(), 8)
                        .withServedBy(List.of("lina"));
        await().until(() -> follower.routes().select(query) instanceof RouteResult.Found);
    }

    private void recover(Visitor uma, String code) throws Exception {
        Page page = uma.page();
        page.evaluate("localStorage.clear()");
        uma.open("/account");
        click(page.locator("#content"), "Sign in");
        page.locator(".key-prompt input").fill(code);
        page.locator(".key-prompt input").press("Enter");
        assertThat(page.locator(".key-prompt #recovery-code").textContent())
                .startsWith("sahkar-guest-")
                .isNotEqualTo(code);
        page.getByText("You are \u2068uma\u2069.").waitFor();
        review(uma, "recovered");
        page.getByText("I have saved it").click();
        leave(uma);
    }

    private void admit(Visitor lina) throws Exception {
        lina.open("/account");
        lina.page().getByLabel("A few words for the members").fill("I lend <b>every</b> night");
        lina.page().getByText("Apply for membership").click();
        lina.page().getByText("You have applied.").waitFor();
        review(lina, "applied");
        operator.open("/together?members");
        operator.page().locator("#applicants").getByText("I lend <b>every</b> night").waitFor();
        operator.open("/operate?people");
        operator.page().getByLabel("State").selectOption("applicant");
        operator.page()
                .waitForCondition(() -> operator.page().locator(".people tbody tr").count() == 1);
        review(operator, "applicants");
        operator.page().getByLabel("State").selectOption("");
        person("uma").waitFor();
        click(person("lina"), "Admit");
        confirm(operator.page());
        person("lina").locator(".state").getByText("member").waitFor();
        lina.open("/together?members");
        lina.page().locator("#voters").getByText("lina").waitFor();
        lina.assertNoProblems();
    }

    private void endARaid(Visitor raider, Visitor member) throws Exception {
        Page page = operator.page();
        page.getByLabel("They join as").selectOption("guest");
        page.getByLabel("Number of people").fill("50");
        page.getByText("Create an invitation").click();
        page.getByText("You can post this link in public").waitFor();
        String link =
                "/invite#" + InBrowser.fragment(page.locator("#invitation-link").textContent());
        signUp(raider, link, "raider1");
        signUp(raider, link, "raider2");
        // The secrets stay when the previous account's chats are put away.
        raider.page().locator("#install-command").waitFor();
        assertThat(raider.page().locator("#api-key, #recovery-code").count()).isEqualTo(2);
        leave(raider);

        InBrowser.selectTab(page, "Moderation");
        click(page.locator("#content"), "Start a lockdown");

        page.locator("[aria-labelledby=lockdown]").getByLabel("Reason").fill("A raid");
        confirm(page);
        page.getByText("The lockdown is on.").waitFor();
        review(operator, "lockdown");
        raider.open("/");
        raider.page().locator(".suspension").waitFor();
        raider.page().evaluate("localStorage.clear()");
        raider.open("/");
        raider.page().getByText("This pool is in lockdown").waitFor();
        review(raider, "lockdown-visitor");
        member.open("/");
        member.ask("Still there?");
        assertThat(member.awaitReply().textContent()).contains("Only members’ machines");
        assertThat(member.page().locator(".public-warning").count()).isZero();

        InBrowser.selectTab(page, "People");
        click(person("raider1"), "inv-");
        click(page.locator(".selection"), "Select all 2");
        click(page.locator(".selection"), "Delete");
        page.getByText("this changes: 2. The invitation is revoked too.").waitFor();
        review(operator, "invitation");
        confirm(page);
        page.getByText("No account matches.").waitFor();
        InBrowser.selectTab(page, "Moderation");
        click(page.locator("#content"), "End the lockdown");
        confirm(page);
        page.getByText("Start a lockdown").waitFor();
    }

    private void delete(Visitor uma) throws Exception {
        uma.open("/account");
        click(uma.page().locator("#content"), "Delete my account");
        confirm(uma.page());
        uma.page().getByText("You are not signed in.").waitFor();
        operator.open("/operate?people");
        person("asha").waitFor();
        assertThat(operator.page().locator(".people tbody th bdi").allTextContents())
                .containsExactly("hog", "lina", "asha");
    }

    private void readTheRecord() throws Exception {
        operator.open("/together?record");
        Locator record = operator.page().locator(".record");
        record.getByText("The lockdown ended.").waitFor();
        assertThat(record.textContent())
                .contains("Accounts deleted", "A lockdown started", "Accounts admitted")
                .doesNotContain("uma", "raider", "{");
        review(operator, "record");
    }

    private Locator person(String name) {
        return operator.page()
                .locator(".people tbody tr")
                .filter(
                        new Locator.FilterOptions()
                                .setHas(
                                        operator.page()
                                                .locator("th bdi:text-is('%s')".formatted(name))));
    }

    private static void assertWarningAboveTheFold(Page page) {
        BoundingBox box = page.locator(".public-warning:visible").boundingBox();
        assertThat(box.y).isBetween(0.0, PHONE_HEIGHT - box.height);
    }
}
