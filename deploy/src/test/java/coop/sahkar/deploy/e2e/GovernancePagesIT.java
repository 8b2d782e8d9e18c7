package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonObject;
import com.google.zxing.EncodeHintType;
import com.google.zxing.qrcode.decoder.ErrorCorrectionLevel;
import com.google.zxing.qrcode.encoder.Encoder;
import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import com.microsoft.playwright.options.WaitForSelectorState;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.Sha256;
import coop.sahkar.testing.ManualTime;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Members govern a pool and manage their signing keys, each in their own browser. */
class GovernancePagesIT extends InBrowser {
    private static final String EXPORT_PRIVATE_KEY =
            """
            async (id) => {
              const app = document.querySelector("script[type=module]").src;
              const { findDeviceKey } = await import(new URL("signing.js", app));
              const { privateKey } = await findDeviceKey({ devices: [id] });
              return crypto.subtle.exportKey("pkcs8", privateKey).then(String, String);
            }
            """;

    private static final String ENCODE_QR =
            """
            async (text) => {
              const app = document.querySelector("script[type=module]").src;
              return (await import(new URL("qr.js", app))).encodeQr(text).join("\\n");
            }
            """;

    private static final String NO_STORAGE =
            """
            for (const name of ["localStorage", "sessionStorage", "indexedDB"]) {
              Object.defineProperty(window, name, { get() { throw new DOMException("denied"); } });
            }
            """;

    @Override
    void populate(InProcessPool empty) {
        // Signing keys need neither workers nor a model.
    }

    @Test
    void fiveMembersAdmitASixthAdoptAModelAndRecallAnOperator(@TempDir Path folder)
            throws Exception {
        Path file = Distribution.bundledModel();
        List<Visitor> members = new ArrayList<>();
        try (LocalHub hub =
                        new LocalHub(file, Sha256.hexOf(Files.readAllBytes(file)), Long.MAX_VALUE);
                TestPool pool = TestPool.start(folder).withWorkers("2G", hub.environment())) {
            pool.coordinator().kill();
            pool.startCoordinator(); // with the hub's address
            pool.startWorker("worker-1");
            pool.awaitFeatures();
            for (String name : List.of("asha", "bela", "chen", "dara", "emil")) {
                members.add(join(pool, name));
            }
            pool.run("policy", "set", "votes.members_decide=on");
            Visitor asha = members.getFirst();
            adopt(members.subList(0, 3), "appoint", "asha", "She runs the coordinator");
            asha.open("/operate?models");
            asha.page().getByText("The members choose the models").waitFor();

            Visitor farah = join(pool, "farah");
            members.add(farah);
            farah.page().getByText("ask a member to propose your admission").waitFor();
            admitFarah(members);

            List<Visitor> majority = members.subList(2, 6); // needs farah's ballot
            adopt(majority, "publish", hub.model(), "यह छोटा है <b>and fast</b>");
            await("the adopted model")
                    .until(() -> pool.client().models().stream().anyMatch(ModelInfo::ready));
            farah.open("/");
            farah.ask("What is a worker?");
            assertThat(farah.awaitReply().locator(".markdown").textContent()).isNotBlank();

            adopt(majority, "recall", "asha", "Operators take turns");
            asha.open("/operate");
            asha.page().getByText("You are \u2068asha").waitFor();
            asha.page().getByText("This page is for the pool’s operators").waitFor();
            assertThat(readRecord(farah))
                    .contains(
                            "The record started",
                            "farah became a member with a vote",
                            "was published",
                            "<b>and fast</b>",
                            "asha is no longer an operator",
                            "adopted. For it: 4. Against: 0. Members: 6.")
                    .containsPattern("farah voted for p-\\w+ \\(signed\\)")
                    .containsPattern("emil voted against p-\\w+ \\(signed\\)")
                    .doesNotContain("unsigned");
        } finally {
            members.forEach(Visitor::close);
        }
    }

    private static void admitFarah(List<Visitor> members) throws Exception {
        String reason = "Farah lends two computers from the library";
        propose(members.get(0), "admit", "farah", reason);
        vote(members.get(0), reason, "Yes");
        vote(members.get(1), reason, "Yes");

        Visitor emil = members.get(4);
        emil.open("/");
        Locator reminder = emil.page().getByLabel("Proposals that await your vote: 1");
        reminder.click();
        card(emil, reason).getByText("Your ballot is public").waitFor();
        assertThat(emil.page().locator("#candidates").textContent()).isEqualTo("farah");
        assertThat(emil.page().locator("#operators").textContent()).isEqualTo("asha");
        emil.assertNoProblems();
        emil.screenshot("together");
        vote(emil, reason, "No");
        awaitGone(reminder);

        vote(members.get(3), reason, "Yes");
        selectTab(members.get(3).page(), "Members");
        members.get(3).page().locator("#voters").getByText("farah").waitFor();
    }

    @Test
    void aMemberCancelsAReplacementAndMovesToAnotherDevice() throws Exception {
        try (Visitor laptop = join(pool(), "gita");
                Visitor phone = visitor(360, 740, ColorScheme.DARK)) {
            phone.setApiKey(laptop.page().locator("#api-key").textContent());
            phone.open("/account");
            phone.page().getByText("Add this browser").click();
            String code = phone.page().locator("#device-code").textContent();
            String id = new SigningKey(code).id();
            assertThat(phone.page().evaluate(EXPORT_PRIVATE_KEY, id).toString())
                    .contains("not extractable");
            phone.page().getByText("Replace my signing keys").click();
            phone.page().getByText("Yes, I am sure").click();
            phone.page().getByText("This browser’s key will replace").waitFor();
            phone.assertNoProblems();
            phone.screenshot("device-code");

            laptop.open("/");
            Locator warning = laptop.page().locator(".replacement-warning");
            assertThat(warning.textContent()).contains(id);
            laptop.assertNoProblems();
            laptop.screenshot("replacement");
            warning.getByText("Cancel the replacement").click();
            awaitGone(warning);

            laptop.open("/account");
            String laptopId = laptop.page().locator(".devices code").textContent();
            laptop.page().getByText("Approve a device by its code").click();
            Locator field = laptop.page().getByLabel("Code of the new device");
            submit(field, code.substring(1));
            laptop.page().getByText("This is not a device code").waitFor();
            submit(field, code);
            laptop.page().locator(".devices").getByText(id).waitFor();
            laptop.page()
                    .waitForCondition(() ->
                            laptop.page().locator(".devices").getByText("Chrome, Linux").count()
                                    == 2);
            laptop.assertNoProblems();
            laptop.screenshot("devices");

            Locator lost =
                    phone.page()
                            .locator(".devices tr", new Page.LocatorOptions().setHasText(laptopId));
            assertThat(lost.textContent()).contains("Chrome, Linux");
            lost.scrollIntoViewIfNeeded();
            phone.screenshot("devices-phone");
            lost.getByText("Remove and sign out").click();
            phone.page().getByText("Yes, I am sure").click();
            laptop.page().locator(".key-prompt").waitFor();
            phone.setApiKey(
                    phone.page().evaluate("localStorage['sahkar.key']").toString()); // its new one
            assertThat(readRecord(phone))
                    .contains(
                            "keys of gita was cancelled",
                            "gita removed the signing device " + laptopId);
            phone.page().locator("header select").selectOption("hi");
            phone.page().getByText("अभिलेख शुरू हुआ").waitFor();
            phone.assertNoProblems();
            phone.screenshot("record-phone");
        }
    }

    @Test
    void aMemberWhoseStorageWasClearedIsBackAndVotes(@TempDir Path folder) throws Exception {
        try (Visitor kiran = join(pool(), "kiran");
                Visitor other = join(pool(), "lata");
                Visitor noStorage = visitor(360, 740, ColorScheme.DARK)) {
            Page page = kiran.page();
            page.getByText("has not agreed to keep").waitFor();
            page.getByText("Create a recovery code").click();
            String code = page.locator("#recovery-code").textContent();
            kiran.assertNoProblems();
            kiran.screenshot("recovery-code");
            Path file = folder.resolve("recovery.txt");
            page.waitForDownload(page.getByText("Download as a file")::click).saveAs(file);
            propose(other, "appoint", "lata", "Opened before the loss");
            other.page().getByText("You have no recovery code").waitFor();

            List<String> sent = recordRequests(page);
            clearStorage(page);
            long start = System.nanoTime();
            signIn(kiran, code.substring(1));
            page.getByText("Check it for typing errors").waitFor();
            submit(page.locator(".key-prompt input"), Files.readString(file));
            page.getByText("You are \u2068kiran").waitFor();
            vote(kiran, "Opened before the loss", "Yes");
            System.out.printf(
                    "Back and voted %d ms after the storage was cleared.%n",
                    (System.nanoTime() - start) / 1_000_000);
            assertThat(sent).isNotEmpty().noneMatch(text -> text.contains(code.substring(5, 14)));

            for (int loss = 0; loss < Member.MAX_DEVICES; loss++) {
                clearStorage(page);
                signIn(kiran, code.toLowerCase(Locale.ROOT).replace('-', ' ').replace('0', 'o'));
                page.locator(".devices").getByText("this browser").waitFor();
            }
            assertThat(
                            Pool.succeeded(
                                    InProcessCli.run(
                                            Map.of("SAHKAR_DATA", folder.toString()),
                                            "join",
                                            "http://" + pool().address(),
                                            "--recovery-code",
                                            Files.readString(file))))
                    .contains("as kiran (member)");

            noStorage.page().addInitScript(NO_STORAGE);
            signIn(noStorage, code);
            noStorage.page().getByText("reloading the page signs you out").waitFor();
            noStorage.page().locator("nav").getByText("Community").click();
            castBallot(noStorage, "Opened before the loss", "No");
        }
    }

    @Test
    void aSecondDeviceIsAddedByALinkThatWorksOnce() throws Exception {
        try (Visitor laptop = join(pool(), "mira");
                Visitor phone = visitor(360, 740, ColorScheme.DARK)) {
            propose(laptop, "appoint", "mira", "From my phone");
            laptop.open("/account");
            List<String> sentByLaptop = recordRequests(laptop.page());
            laptop.page().getByText("Add a device by link or QR code").click();
            String link = laptop.page().locator("#device-link").textContent();
            laptop.page().locator(".qr").scrollIntoViewIfNeeded();
            laptop.assertNoProblems();
            laptop.screenshot("device-link");

            List<String> sentByPhone = recordRequests(phone.page());
            phone.open("/account#" + fragment(link));
            phone.page().getByText("sign in and vote as \u2068mira").waitFor();
            assertThat(phone.page().url()).doesNotContain("#");
            phone.assertNoProblems();
            phone.screenshot("device-link-phone");
            phone.page().getByText("Add this browser").click();
            phone.page().waitForURL(url -> url.endsWith("/"));
            phone.open("/account");
            phone.page().getByText("Create a recovery code").click();
            phone.page().getByText("I have saved it").scrollIntoViewIfNeeded();
            phone.assertNoProblems();
            phone.screenshot("recovery-code-phone");
            vote(phone, "From my phone", "Yes");
            awaitGone(laptop.page().locator("#device-link"));
            assertThat(List.of(sentByLaptop, sentByPhone))
                    .allSatisfy(sent ->
                            assertThat(sent)
                                    .isNotEmpty()
                                    .noneMatch(text -> text.contains(fragment(link))));

            clearStorage(phone.page());
            phone.open("/account#" + fragment(link));
            phone.page().getByText("is used, expired or incomplete").waitFor();
        }
    }

    @Test
    void theQrEncoderAgreesWithZxingAtTheLimitsOfEachVersion() throws Exception {
        try (Visitor visitor = visitor(360, 740, ColorScheme.LIGHT)) {
            visitor.open("/");
            int[][] versionsAndLengths = {
                {6, 1}, {6, 134}, {7, 135}, {7, 154}, {8, 155}, {8, 192}, {9, 193}, {9, 230}
            };
            for (int[] limit : versionsAndLengths) {
                String text = "https://pool.example.org/#_-".repeat(9).substring(0, limit[1]);
                Map<EncodeHintType, Integer> hints =
                        Map.of(
                                EncodeHintType.QR_VERSION,
                                limit[0],
                                EncodeHintType.QR_MASK_PATTERN,
                                0);
                assertThat(visitor.page().evaluate(ENCODE_QR, text))
                        .isEqualTo(
                                Encoder.encode(text, ErrorCorrectionLevel.L, hints)
                                        .getMatrix()
                                        .toString()
                                        .replace(" ", "")
                                        .strip());
            }
        }
    }

    @Test
    void aBrowserWithTwoAccountsSignsInToEither() throws Exception {
        try (Visitor shared = join(pool(), "nila")) {
            Page page = shared.page();
            page.navigate("about:blank");
            shared.open("/invite#" + invite(pool()));
            signUp(page, "ojas");
            page.locator("#api-key").waitFor();
            shared.open("/account");
            page.setViewportSize(360, 740);
            for (String name : List.of("nila", "ojas")) {
                page.locator(".devices").getByText("this browser").waitFor();
                page.getByLabel("Sign out").click();
                page.getByText("can sign in as you again").waitFor();
                page.getByText("Yes, I am sure").click();
                page.locator("main button").getByText("Sign in").click();
                Locator offer =
                        page.locator(".key-prompt p", new Page.LocatorOptions().setHasText(name));
                offer.waitFor();
                shared.screenshot("sign-in-phone");
                offer.locator("button").click();
                page.getByText("You are \u2068" + name).waitFor();
            }
        }
    }

    private static void signIn(Visitor visitor, String credential) {
        visitor.open("/account");
        visitor.page().locator("main button").getByText("Sign in").click();
        submit(visitor.page().locator(".key-prompt input"), credential);
    }

    private static void clearStorage(Page page) {
        JsonObject request = new JsonObject();
        request.addProperty("origin", (String) page.evaluate("origin"));
        request.addProperty("storageTypes", "all");
        page.context().newCDPSession(page).send("Storage.clearDataForOrigin", request);
        page.navigate("about:blank");
    }

    /** Collects the URL, headers and body of each later API request. */
    private static List<String> recordRequests(Page page) {
        List<String> sent = new ArrayList<>();
        page.onRequest(request -> {
            if (request.url().contains("/v1/")) {
                sent.add(request.url() + request.headers() + request.postData());
            }
        });
        return sent;
    }

    @Test
    void aMemberWhoJoinsWithoutWebCryptoRegistersAKeyElsewhere() throws Exception {
        try (Visitor insecure = visitor(1000, 800, ColorScheme.LIGHT);
                Visitor secure = visitor(1000, 800, ColorScheme.LIGHT)) {
            insecure.page().addInitScript("delete Crypto.prototype.subtle");
            insecure.open("/invite#" + invite(pool()));
            signUp(insecure.page(), "hari");
            insecure.page().getByText("needs HTTPS or localhost").waitFor();

            secure.setApiKey(insecure.page().locator("#api-key").textContent());
            secure.open("/account");
            secure.page().locator("button").getByText("Register a signing key").click();
            secure.page().locator(".devices").getByText("this browser").waitFor();

            propose(insecure, "appoint", "hari", "I have time");
            card(insecure, "I have time").getByText("needs HTTPS or localhost").waitFor();
            assertThat(insecure.page().locator(".vote").count()).isZero();
            insecure.assertNoProblems();
        }
    }

    @Test
    void aMemberWhoseApiKeyWasRevokedOverturnsAnOverride(@TempDir Path folder) throws Exception {
        try (InProcessPool pool = InProcessPool.start(folder, ManualTime.START);
                Visitor ila = join(pool, "ila");
                Visitor operator = visitor(pool, 1000, 800, ColorScheme.LIGHT)) {
            Page page = ila.page();
            pool.run(
                    "vote",
                    "propose",
                    "--reason",
                    "A name",
                    "about.name=Forest",
                    "--key",
                    page.locator("#api-key").textContent());
            vote(ila, "A name", "Yes");
            card(ila, "A name").getByText("adopted").waitFor();

            operator.setApiKey(
                    HostKey.read(folder.resolve("coordinator/coordinator")).orElseThrow());
            operator.open("/operate?settings");
            operator.page().getByLabel("Pool name").fill("Desert");
            submit(operator.page().getByPlaceholder("Reason"), "dry & <i>hot</i>");
            operator.page().locator(".brand").getByText("Desert").waitFor();
            selectTab(operator.page(), "People");
            Locator keys = operator.page().locator(".keys");
            keys.getByText("Revoke").click();
            keys.getByLabel("reason").waitFor();
            operator.assertNoProblems();
            operator.screenshot("reason");
            submit(keys.getByLabel("reason"), "it leaked");
            keys.getByText("revoked").waitFor();

            page.reload();
            page.getByText("Sign in with my signing key").click();
            card(ila, "A name").getByText("overridden").waitFor();
            selectTab(page, "Record");
            page.locator(".record").getByText("it leaked").waitFor();
            Locator override =
                    page.locator(
                            ".record li", new Page.LocatorOptions().setHasText("dry & <i>hot</i>"));
            override.getByText("Propose to overturn").click();
            ila.screenshot("record");
            submit(override.getByLabel("Reason"), "We chose Forest");
            card(ila, "We chose Forest").getByText("Desert").waitFor();
            ila.screenshot("overturn");
            vote(ila, "We chose Forest", "Yes");
            selectTab(page, "Record");
            page.locator(".record").getByText("was overturned").waitFor();
            assertThat(new Http(pool.address()).get("/v1/about").body()).contains("Forest");

            page.getByText("Sign out").click();
            page.getByText("Yes, I am sure").click();
            page.locator("main button").getByText("Sign in").click();
            page.getByText("Sign in with my signing key").click();
            page.getByText("You are \u2068ila").waitFor();
        }
    }

    @Test
    void aMemberApprovesAReplacementWithAnIssuedKey(@TempDir Path folder) throws Exception {
        try (InProcessPool pool = InProcessPool.start(folder, ManualTime.START);
                Visitor kiran = join(pool, "kiran");
                Visitor lata = join(pool, "lata");
                Visitor phone = visitor(pool, 360, 740, ColorScheme.LIGHT)) {
            phone.setApiKey(pool.createKey("kiran"));
            phone.open("/account");
            phone.page().getByText("created by \u2068operator-of-the-host").waitFor();
            phone.page().getByText("Replace my signing keys").click();
            phone.page().getByText("Yes, I am sure").click();
            phone.page().getByText("the members must approve this browser").waitFor();
            phone.assertNoProblems();
            phone.screenshot("approval-needed");

            propose(lata, "approve_key", "kiran", "He called me");
            card(lata, "He called me").getByText("in person or by phone").waitFor();
            lata.screenshot("approval");
            kiran.open("/together");
            kiran.page().getByText("if the members approve it").waitFor();
            card(kiran, "He called me").getByText("You have no vote on this").waitFor();
            vote(lata, "He called me", "Yes");
            card(lata, "He called me").getByText("adopted").waitFor();

            assertThat(readRecord(lata))
                    .contains("came from operator-of-the-host", "The members approved device");
        }
    }

    @Test
    void anOperatorsReasonsForModelsAndMachinesAreRecorded(@TempDir Path folder) throws Exception {
        try (InProcessPool pool = InProcessPool.start(folder, ManualTime.START);
                Visitor jai = visitor(pool, 1000, 800, ColorScheme.LIGHT)) {
            pool.serve(1);
            Page page = jai.page();
            jai.setApiKey(pool.createKey("jai", "--role", "operator"));
            jai.open("/operate?models");
            confirm(page.locator(".rows"), "Withdraw ", "outdated");
            confirm(page.locator(".rows"), "Keep it after all", "still in use");
            page.locator(".rows").getByLabel("Withdraw ").waitFor();

            selectTab(page, "Machines");
            Locator machines = page.locator("[aria-labelledby=machines]");
            confirm(machines, "Exclude", "wrong results");
            confirm(machines, "Readmit", "repaired");
            awaitGone(machines.getByLabel("Readmit"));

            assertThat(readRecord(jai))
                    .contains(
                            "Reason: outdated",
                            "Reason: still in use",
                            "excluded.\nReason: wrong results",
                            "readmitted.\nReason: repaired");
        }
    }

    private static void confirm(Locator list, String action, String reason) {
        list.getByLabel(action).click();
        submit(list.getByLabel("reason"), reason);
        awaitGone(list.getByLabel("reason"));
    }

    private Visitor join(Pool pool, String name) throws Exception {
        Visitor member = visitor(pool, 1000, 870, ColorScheme.LIGHT);
        member.open("/invite#" + invite(pool));
        signUp(member.page(), name);
        member.page().getByText("holds the key that signs your ballots").waitFor();
        return member;
    }

    private static void adopt(List<Visitor> majority, String kind, String subject, String reason) {
        propose(majority.getFirst(), kind, subject, reason);
        majority.forEach(member -> vote(member, reason, "Yes"));
        card(majority.getLast(), reason).getByText("adopted").waitFor();
    }

    private static void propose(Visitor member, String kind, String subject, String reason) {
        member.open("/together");
        Locator form = member.page().locator(".motion");
        form.locator("select").selectOption(kind);
        form.locator("[name=subject]").fill(subject);
        submit(form.getByLabel("Why?"), reason);
        card(member, reason).waitFor();
    }

    private static void vote(Visitor member, String reason, String choice) {
        member.open("/together");
        castBallot(member, reason, choice);
    }

    private static void castBallot(Visitor member, String reason, String choice) {
        Locator button = card(member, reason).locator("button").getByText(choice);
        assertThat(member.page().waitForResponse("**/v1/statements", button::click).status())
                .isEqualTo(200);
    }

    /** Returns the text of all pages of the record, and checks that every entry is in words. */
    private static String readRecord(Visitor member) {
        member.open("/together?record");
        Page page = member.page();
        Locator record = page.locator(".record");
        page.locator("[aria-labelledby=record] select").selectOption("all");
        Locator older = page.locator("button").getByText("Older");
        // With ballots and postings included, the entries' numbers have no gaps.
        page.waitForCondition(() -> {
            List<Integer> shown = entryNumbers(record);
            return !shown.isEmpty() && shown.getFirst() - shown.getLast() == shown.size() - 1;
        });
        StringBuilder text = new StringBuilder(record.innerText());
        while (older.isEnabled()) {
            int newest = entryNumbers(record).getFirst();
            older.click();
            page.waitForCondition(() -> entryNumbers(record).getFirst() < newest);
            text.append(record.innerText());
        }
        assertThat(text).doesNotContain("{", "undefined");
        return text.toString().replaceAll("[\u2068\u2069]", "");
    }

    private static List<Integer> entryNumbers(Locator record) {
        return record.locator("small").allTextContents().stream()
                .map(origin -> Integer.valueOf(origin.substring(1, origin.indexOf(' '))))
                .toList();
    }

    private static Locator card(Visitor member, String reason) {
        return member.page().locator(".card", new Page.LocatorOptions().setHasText(reason));
    }

    private static void submit(Locator field, String text) {
        field.fill(text);
        field.press("Enter");
    }

    private static void awaitGone(Locator element) {
        element.waitFor(new Locator.WaitForOptions().setState(WaitForSelectorState.DETACHED));
    }
}
