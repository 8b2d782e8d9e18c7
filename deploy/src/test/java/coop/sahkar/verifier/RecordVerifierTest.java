package coop.sahkar.verifier;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.verifier.Findings.Count;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A coordinator alters an honest record, and signs the result. Patterns use ' for a JSON quote. */
class RecordVerifierTest {
    private static final PoolHistory POOL = history();

    private final TestRecord record = new TestRecord(POOL);
    private final List<String> entries = record.entries;
    private Findings findings = new Findings();
    @TempDir private Path folder = Path.of("");

    private static PoolHistory history() {
        PoolHistory pool = new PoolHistory(PoolState.EMPTY, 1_000);
        List.of("ann", "ben", "cem").forEach(pool::addAccount);
        pool.apply(pool.registration("ann", false));
        pool.apply(pool.statement("ann", new Statement.AddDevice(pool.newDevice())));
        pool.apply(
                new Command.ChangePolicy(
                        List.of(new Command.Setting("votes.members_decide", "on")), List.of()));
        pool.addAccount("dev");
        pool.apply(
                pool.proposal(
                        "p1", "ann", Motion.POLICY, new Proposal.Change("about.name", "Forest")));
        pool.apply(pool.proposal("p2", "ann", new Motion(Motion.Kind.ADMIT, "dev")));
        pool.apply(pool.ballot("ann", "p1", false));
        for (String id : List.of("p1", "p2")) {
            List.of("ann", "ben").forEach(name -> pool.apply(pool.ballot(name, id, true)));
        }
        pool.advance(Duration.ZERO);
        pool.apply(pool.registration("ann", true));
        pool.postUsage(Map.of("ann", new Work(1, 1)), Map.of("w1", new Work(1, 1)));
        pool.advance(Duration.ofDays(7));
        return pool;
    }

    @Test
    void countsWhatItCouldAndCouldNotCheck() throws IOException {
        entries.add("{\"type\":\"future\",\"at\":1}");
        verify();

        assertThat(findings.problems()).isEmpty();
        assertThat(
                        List.of(
                                Count.SIGNED_BALLOTS,
                                Count.UNSIGNED_BALLOTS,
                                Count.RECOUNTED_VOTES,
                                Count.ADOPTED_ACTIONS,
                                Count.POSTINGS,
                                Count.UNKNOWN_ENTRIES))
                .map(findings::count)
                .containsExactly(3, 2, 2, 2, 1, 1);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    ballot | false | true | differs from the statement
                    ballot | false(.*) no' | true$1 yes' | no valid signature
                    ballot | 'p1' | 'p2' | not signed for the proposal
                    ballot | ,'statement'.* | } | unsigned, but ann has a signing key
                    ballot | 'ben' | 'dev' | dev may not vote
                    ballot | 'at':1000 | 'at':999999999 | after the deadline
                    ballot | 'in_favour' | 'in_favour':true,'in_favour' | not valid JSON
                    ballot | .+ | [] | no type
                    result | 'yes':2 | 'yes':3 | recount differs
                    result | adopted | rejected | recount differs
                    result | 'p1' | 'p9' | not open
                    proposal | 'members':3 | 'members':2 | electorate has 3
                    proposal | 'quorum_scale':2 | 'quorum_scale':0 | differs from the policy
                    proposal | 'secret':false | 'secret':true | from before the record
                    action | Forest | Desert | does not match an adopted
                    action | 'p1' | 'p2' | does not match an adopted
                    action | 'proposal':'p1' | 'by':'ben' | only a vote
                    action | 'p1','action':'policy' | 'p1','action':'publish' | did not adopt this model
                    member_joined | 'dev' | 'eva' | does not match an adopted
                    device_added | ,'statement'.* | } | no valid signature
                    replacement_requested | 'effective_at':6 | 'effective_at':1 | waiting time
                    replacement_completed | 'at':6 | 'at':5 | waiting time
                    posting | 'ann':12 | 'ann':11 | does not balance
                    posting | :12 | :-12 | negative
                    posting | :12 | :1.5 | not an integer
                    """)
    void namesTheAlteredEntry(String type, String pattern, String replacement, String problem)
            throws IOException {
        int index = record.alter(type, pattern, replacement);
        verify();
        assertFirstProblem(index, problem);
    }

    @Test
    void namesAReplayedBallot() throws IOException {
        int first = record.find("ballot", "false");
        entries.add(first + 2, entries.get(first));
        verify();
        assertFirstProblem(first + 2, "replayed");
    }

    @Test
    void ballotsExposeAnAlteredProposal() throws IOException {
        int proposal = record.alter("proposal", "Forest", "Desert");
        verify();
        assertFirstProblem(record.find("ballot", "p1"), "proposal in entry " + proposal);
    }

    @Test
    void theRecountExposesADroppedBallot() throws IOException {
        entries.remove(record.find("ballot", "'ben'"));
        verify();
        assertFirstProblem(record.find("result", "p1"), "closed before");
    }

    @Test
    void theCheckpointMustCoverTheEntriesAndComeFromACoordinator() throws IOException {
        record.alter("posting", ":12", ":6");
        Checkpoint foreign = new PoolHistory(PoolState.EMPTY, 1).checkpoint(record.log());
        for (Checkpoint wrong : List.of(POOL.checkpoint(POOL.record()), foreign)) {
            var result = TestRecord.verify(folder, TestRecord.ORIGIN, wrong, record::page);
            assertThat(result.previousSize()).isZero();
            findings.addAll(result.findings());
        }
        assertThat(findings.problems())
                .hasSize(2)
                .asString()
                .contains("root hash", "no coordinator key");
    }

    @Test
    void theLiveLedgerExposesAShiftedCharge() throws IOException {
        record.alter("posting", "'ann'", "'ben'");
        verify().ledger().compare(liveLedger(POOL), findings);
        assertThat(findings.problems()).singleElement().asString().contains("ben has spent 12");
    }

    @Test
    void aPostingMayBeNegativeAndTheLiveLedgerMayBeAhead() throws IOException {
        List<LedgerAccount> live = List.of(account("ann", 0, 15), account("ben", 15, 0));

        entries.add(
                "{'type':'posting','at':1,'earned':{'ben':12,'worker/w1':-12},'spent':{}}"
                        .replace('\'', '"'));
        assertThat(verify().ledger().compare(live, findings)).isEqualTo(3);
        assertThat(findings.problems()).isEmpty();
    }

    @Test
    void theFastPathAcceptsValidSignaturesOnly() {
        LogEntry ballot = LogEntry.parse(0, entries.get(record.find("ballot", "signer")));
        LogEntry device =
                LogEntry.parse(
                        0,
                        entries.get(
                                record.find("device_added", "'device':'" + ballot.text("signer"))));
        SigningKey key = new SigningKey(device.text("public_key"));
        String text = ballot.text("statement");
        String signature = ballot.text("signature");
        SignatureVerifier verifier = new SignatureVerifier();

        assertThat(verifier.verifiesFast(key, text, signature)).isTrue();
        assertThat(verifier.verifies(key, text, signature)).isTrue();
        assertThat(verifier.verifies(key, text + " ", signature)).isFalse();
        assertThat(List.of(signature + "==", "A".repeat(86), "?"))
                .noneMatch(wrong -> verifier.verifies(key, text, wrong));
    }

    @Test
    void everyPinnedEntryHasADescription() throws IOException {
        assertThat(
                        Files.readAllLines(
                                Path.of("../coordinator/src/test/resources/record-entries.txt")))
                .map(EntryText::describe)
                .isNotEmpty()
                .allSatisfy(text ->
                        assertThat(text).doesNotContain("malformed", "performed", "of type", "{"));
    }

    @Test
    void textFromTheRecordCannotControlTheTerminal() throws IOException {
        String entry =
                "{'type':'ballot','at':1,'proposal':'p1','member':'a\\u001b[2J\\n\\u202e$1{at}','in_favour':true}"
                        .replace('\'', '"');
        entries.add(record.find("ballot", "p1"), entry);
        verify();
        assertThat(EntryText.describe(entry)).endsWith("a [2J  $1{at} voted for p1 (unsigned)");
        assertFirstProblem(entries.indexOf(entry), "a [2J  $1{at} may not vote");
    }

    static List<LedgerAccount> liveLedger(PoolHistory pool) {
        return pool.state().ledger().accounts().entrySet().stream()
                .map(one ->
                        account(
                                one.getKey(),
                                one.getValue().earnedMicros(),
                                one.getValue().spentMicros()))
                .toList();
    }

    private static LedgerAccount account(String name, long earned, long spent) {
        return LedgerAccount.newBuilder()
                .setName(name)
                .setEarnedMicros(earned)
                .setSpentMicros(spent)
                .setBalanceMicros(earned - spent)
                .build();
    }

    private RecordVerifier verify() throws IOException {
        IncrementalVerifier.Result result = record.verify(folder);
        findings = result.findings();
        return result.verifier();
    }

    private void assertFirstProblem(int index, String text) {
        assertThat(findings.problems())
                .first()
                .asString()
                .startsWith("entry " + index + ":")
                .contains(text);
    }
}
