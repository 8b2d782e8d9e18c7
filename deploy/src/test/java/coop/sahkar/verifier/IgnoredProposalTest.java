package coop.sahkar.verifier;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.verifier.Findings.Count;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A coordinator counts the votes honestly, but does not do what the members decided. */
class IgnoredProposalTest {
    private final PoolHistory pool = new PoolHistory(PoolState.EMPTY, 1_000);
    private final ModelRecord model = TestRecord.released(4).models().firstEntry().getValue();
    @TempDir private Path folder = Path.of("");

    IgnoredProposalTest() throws IOException {
        List.of("ann", "ben", "cem", "dev", "eva").forEach(pool::addAccount);
        set("about.name", "Desert");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    policy   |       | 'policy'             | about.contact was not changed; about.name
                    withdraw | MODEL | 'withdraw'           | was not withdrawn
                    publish  | MODEL | 'cancel_withdrawal'  | was not cancelled
                    admit    | fay   | 'member_joined'      | fay got no vote
                    expel    | eva   | 'member_left'        | eva kept their vote
                    expel    | ben   | 'recall'             | ben kept the operator role
                    appoint  | cem   | 'appoint'            | cem was not made an operator
                    recall   | ben   | 'recall'             | ben kept the operator role
                    overturn | ENTRY | 'policy'             | about.name was not changed
                    overturn | ENTRY | 'overturn'           | was not overturned
                    """)
    void namesTheResultOfAProposalWithoutItsEffect(
            String kind, String subject, String effect, String problem) throws IOException {
        int entry = pool.record().size() - 1;
        publish();
        pool.apply(new Command.ScheduleWithdrawal(model.id(), 1_000, Long.MAX_VALUE / 2));
        adopt("first", "appoint", "ann");
        adopt("second", "appoint", "ben");
        set("votes.members_decide", "on");
        pool.addAccount("fay");
        adopt(
                "last",
                kind,
                subject == null
                        ? ""
                        : subject.replace("MODEL", model.id()).replace("ENTRY", "" + entry));
        TestRecord record = new TestRecord(pool);
        assertThat(verify(record).problems()).isEmpty();

        int result = record.find("result", "'last'");
        record.entries
                .subList(result + 1, record.entries.size())
                .removeIf(line -> line.contains(effect.replace('\'', '"')));

        for (int run = 0; run < 2; run++) {
            assertThat(verify(record).problems())
                    .singleElement()
                    .asString()
                    .startsWith("entry " + result + ": proposal last was adopted but not carried")
                    .contains(problem);
            record.entries.add("{\"type\":\"posting\",\"at\":1000,\"earned\":{},\"spent\":{}}");
        }
    }

    @Test
    void aPolicyThatIsAppliedInPartIsReported() throws IOException {
        adopt("p1", "policy", "");
        TestRecord record = new TestRecord(pool);
        record.alter("action", "'about.contact':'us',", "");

        assertThat(verify(record).problems())
                .singleElement()
                .asString()
                .endsWith(": about.contact was not changed");
    }

    @Test
    void anAdoptedModelIsPendingUntilItIsPublished() throws IOException {
        adopt("p1", "publish", model.id());
        Findings before = verify(new TestRecord(pool));
        publish();
        Findings after = verify(new TestRecord(pool));

        assertThat(before.problems()).isEmpty();
        assertThat(before.pending()).singleElement().asString().contains("p1", "yet to publish");
        assertThat(before.count(Count.CARRIED_OUT_PROPOSALS)).isZero();
        assertThat(after.pending()).isEmpty();
        assertThat(after.count(Count.CARRIED_OUT_PROPOSALS)).isOne();
    }

    @Test
    void aWithdrawalIsPendingUntilThePoolHasRunForDaysWithoutRemovingTheModel() throws IOException {
        publish();
        adopt("p1", "withdraw", model.id());
        for (int month = 0; month < 3; month++) {
            Findings findings = verify(new TestRecord(pool));
            assertThat(findings.problems()).isEmpty();
            assertThat(findings.pending()).singleElement().asString().contains("notice period");
            pool.advance(Duration.ofDays(30));
            set("about.name", "month " + month);
        }
        assertThat(verify(new TestRecord(pool)).problems())
                .singleElement()
                .asString()
                .contains("p1 was adopted but not carried out", "was due for removal");

        pool.apply(new Command.WithdrawModel(model.id()));
        assertThat(verify(new TestRecord(pool)).problems()).isEmpty();
    }

    @Test
    void aWithdrawalCannotBePutOff() throws IOException {
        publish();
        adopt("p1", "withdraw", model.id());
        TestRecord record = new TestRecord(pool);
        record.alter("action", "'effective_at':", "'effective_at':9");

        assertThat(verify(record).problems()).asString().contains("was not withdrawn");
    }

    @ParameterizedTest
    @CsvSource({
        "about.name,Desert",
        "models.min_keep_alive_seconds,1",
        "aliases.default,other",
        "tiers.gold.tokens_per_day,0",
        "tiers.member.tokens_per_day,"
    })
    void theLivePolicyMustBeTheRecordedOneUnlessItJustChanged(String name, String value)
            throws IOException {
        adopt("p1", "policy", "");
        Map<String, String> live = new TreeMap<>(pool.state().settings().all());
        live.put("pool.setting_of_a_later_release", "1");
        live.compute(name, (_, _) -> value);
        RecordVerifier verifier = new TestRecord(pool).verify(folder).verifier();
        Findings findings = new Findings();

        verifier.comparePolicy(live, pool.record().size() - 1, findings);
        assertThat(findings.problems()).isEmpty();
        verifier.comparePolicy(live, pool.record().size(), findings);
        assertThat(findings.problems()).singleElement().asString().startsWith(name + " is '");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    replacement_approved | ,'proposal':'p1'    |                        | only a vote
                    replacement_approved | 'device':'          | 'device':'0            | does not match
                    replacement_approved | replacement_approved | future                | was not approved
                    proposal | 'excluded':.'ben'    | 'excluded':['cem'   | without cause
                    proposal | 'ben','eva'          | 'ben','dev'         | their own key
                    proposal | 'approval_percent':99 | 'approval_percent':50 | its rules
                    """)
    void aKeyApprovalIsChecked(String type, String pattern, String replacement, String problem)
            throws IOException {
        adopt("p1", "approve_key", KeyApproval.subject("eva", requestWithKeyFromBen().id()));
        pool.advance(Duration.ofDays(7));
        TestRecord record = new TestRecord(pool);
        assertThat(record.entries.getLast()).contains("replacement_completed");
        assertThat(verify(record).problems()).isEmpty();

        record.alter(type, pattern, replacement == null ? "" : replacement);

        assertThat(verify(record).problems()).first().asString().contains(problem);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aReplacementWithAnIssuedKeyCannotSkipTheApproval(boolean hidden) throws IOException {
        SigningKey key = requestWithKeyFromBen();
        TestRecord record = new TestRecord(pool);
        if (hidden) {
            record.alter("approval_required", "'approval_required'", "'action','action':'sign_up'");
        }
        record.entries.add(
                "{'type':'replacement_completed','at':9000000000,'member':'eva','device':'%s'}"
                        .formatted(key.id())
                        .replace('\'', '"'));

        assertThat(verify(record).problems()).singleElement().asString().contains("not approve");
    }

    @Test
    void aRequestWithAnIssuedKeyCannotDisplaceTheMembersOwn() throws IOException {
        requestWithKeyFromBen();
        TestRecord record = new TestRecord(pool);
        int request = record.find("replacement_requested", "");
        record.entries.add(
                request, record.entries.get(request).replace(",\"key_issued_by\":\"ben\"", ""));

        assertThat(verify(record).problems()).singleElement().asString().contains("displaced");
    }

    @ParameterizedTest
    @CsvSource({
        "replacement_cancelled, the key replacement of eva was not cancelled",
        "members_invite, members_invite was not changed"
    })
    void aRecallHasFurtherEffects(String effect, String problem) throws IOException {
        set("members_invite", "off");
        adopt("p1", "appoint", "ben");
        requestWithKeyFromBen();
        adopt("p2", "recall", "ben");
        TestRecord record = new TestRecord(pool);
        assertThat(verify(record).problems()).isEmpty();

        record.entries
                .subList(record.find("result", "p2"), record.entries.size())
                .removeIf(line -> line.contains(effect));

        assertThat(verify(record).problems()).singleElement().asString().endsWith(problem);
    }

    private SigningKey requestWithKeyFromBen() {
        pool.advance(KeyApproval.MIN_MEMBERSHIP.plusDays(1));
        long now = pool.nowMillis();
        SigningKey key = pool.newDevice();
        pool.apply(
                new Command.AddKey(
                        new ApiKey(
                                "issued",
                                "0".repeat(64),
                                "eva",
                                "",
                                now,
                                0,
                                Optional.of(Role.MEMBER),
                                "ben",
                                List.of(),
                                List.of())));
        pool.apply(new Command.RegisterSigningKey("issued", key, true, now));
        return key;
    }

    private Findings verify(TestRecord record) throws IOException {
        return record.verify(Files.createTempDirectory(folder, "")).findings();
    }

    private void publish() {
        pool.apply(new Command.PublishModel(model.manifest(), model.sources(), 0, 1_000));
    }

    private void set(String name, String value) {
        pool.apply(new Command.ChangePolicy(List.of(new Command.Setting(name, value)), List.of()));
    }

    private void adopt(String id, String kind, String subject) {
        Motion motion = new Motion(Motion.Kind.fromLabel(kind), subject);
        Proposal.Change[] changes = {
            new Proposal.Change("about.name", "Forest"), new Proposal.Change("about.contact", "us")
        };
        pool.apply(
                motion.equals(Motion.POLICY)
                        ? pool.proposal(id, "ann", motion, changes)
                        : pool.proposal(id, "ann", motion));
        List.of("ann", "cem", "dev").forEach(name -> pool.apply(pool.ballot(name, id, true)));
        pool.advance(Duration.ZERO);
    }
}
