package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TestDevice;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.command.Command.PublishModel.Naming;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.command.SignUpFixture;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Pins the bytes of the record's entries, since every release must compute the same hashes. One
 * history writes every type and action. For a new one, extend its end and append the new lines to
 * the file; a line that is there never changes. The file percent-encodes bytes outside printable
 * ASCII.
 */
class RecordEntryTest {
    private static final Path PINNED = Path.of("src/test/resources/record-entries.txt");

    /** Quotes, markup, a C1 control, non-ASCII, a separator, an emoji, and lone surrogates. */
    private static final String AWKWARD =
            "\"q\" \\ / <b> \u0085 \u00e9\u0938 \u2028 \ud83d\ude00 \udc00\ud800";

    private static final String CONTROLS = "c\0\b\t\n\f\r\u001f\u007f";
    private static final coop.sahkar.proto.tls.Role WORKER = coop.sahkar.proto.tls.Role.WORKER;

    private final TestDevice phone = new TestDevice("phone");
    private final Set<String> recordedCommands = new TreeSet<>();
    private PoolState state = PoolState.EMPTY;
    private long now = 1_000;
    private int commands;

    @Test
    void entriesKeepTheirBytes() throws IOException {
        writeWholeHistory();

        assertThat(String.join("\n", entries()) + "\n").isEqualTo(Files.readString(PINNED));
    }

    @Test
    void everyTypeAndActionIsPinnedDocumentedAndTranslated() throws IOException {
        String pinned = Files.readString(PINNED);
        String docs = docs();
        String texts =
                Files.readString(
                        Path.of(
                                "gateway/src/main/resources/coop/sahkar/coordinator/gateway/page/translations.js"));
        for (RecordEntry.EntryType type : RecordEntry.EntryType.values()) {
            String label = RecordEntry.label(type);
            assertThat(pinned).contains("{\"type\":\"" + label + "\"");
            assertThat(docs).contains("`" + label + "`");
            assertThat(label.equals("action") || texts.contains("entry_" + label))
                    .as(label)
                    .isTrue();
        }
        for (RecordEntry.Action action : RecordEntry.Action.values()) {
            String label = RecordEntry.label(action);
            assertThat(pinned).contains("\"action\":\"" + label + "\"");
            assertThat(docs).contains("`" + label + "`");
            assertThat(texts.contains("action_" + label)).as(label).isTrue();
        }
    }

    @Test
    void everyCommandIsRecordedOrListedWithAReason() throws IOException {
        writeWholeHistory();
        String section = docs().split("### Unrecorded commands", -1)[1].split("\n#", -1)[0];
        List<String> listed =
                Pattern.compile("(?m)^\\| `(\\w+)` \\| \\w.+ \\|$")
                        .matcher(section)
                        .results()
                        .map(row -> row.group(1))
                        .toList();

        assertThat(
                        Stream.of(Command.class, Command.OfModeration.class)
                                .flatMap(type -> Stream.of(type.getPermittedSubclasses()))
                                .filter(Class::isRecord)
                                .map(Class::getSimpleName))
                .filteredOn(name -> !recordedCommands.contains(name))
                .containsExactlyInAnyOrderElementsOf(listed);
    }

    @Test
    void entriesHoldNoSecretsOrAddresses() {
        writeWholeHistory();

        assertThat(String.join("\n", entries()))
                .doesNotContain(
                        "wombat",
                        "192.0.2",
                        hash("network"),
                        "password",
                        ".test",
                        hash("token"),
                        hash("link"),
                        hash("api key"));
    }

    /** The release before level 18 computes this root for the same commands. */
    @Test
    void aPoolBelowLevel18WritesWhatOlderCoordinatorsWrite() {
        writeHistory(FeatureLevel.SPLIT_POINTS);

        assertThat(HexFormat.of().formatHex(record().rootHash()))
                .isEqualTo("743a3911686c3630dc207b0ee4089ccb83343490a965a7b9cb8d2b8ab5059e9a");
    }

    @Test
    void overturningAnInvitationRevokesItAndOtherNewActionsNameAnAlternative() {
        writeHistory(FeatureLevel.MEMBER_RIGHTS);
        act(new Command.CreateInvitation(invitation("inv-2", "other link")));
        adopt("p9", new Motion(Motion.Kind.OVERTURN, Integer.toString(record().size() - 1)));

        assertThat(state.accounts().findInvitation("inv-2").orElseThrow().revoked()).isTrue();
        assertThat(refusalToOverturn("create_invitation")).contains("used up, revoked or expired");
        assertThat(refusalToOverturn("republish")).contains("publish it again");
        assertThat(refusalToOverturn("issue_token")).contains("revoke the machine's certificate");
        assertThat(refusalToOverturn("sign_up")).contains("expel");
    }

    @Test
    void overturningAChangeOfDefaultsRestoresTheEarlierOnes() {
        writeHistory(FeatureLevel.MODEL_DEFAULTS);
        String id = model("tiny", 2).id();
        act(new Command.ChangeDefaults(id, "top_k= temperature=2"));
        assertThat(state.modelsNamed(id).getFirst().defaults()).isEqualTo("file=on temperature=2");

        adopt("p9", new Motion(Motion.Kind.OVERTURN, Integer.toString(record().size() - 1)));

        assertThat(state.modelsNamed(id).getFirst().defaults()).isEqualTo("file=on top_k=20");
    }

    @ParameterizedTest
    @ValueSource(ints = {FeatureLevel.SPLIT_POINTS, FeatureLevel.MEMBER_RIGHTS})
    void aVoteWithdrawsAPublishedModelThatAlsoHasAnApproval(int level) {
        writeHistory(level);
        ModelManifest model = model("tiny", 1);
        publish(model, "sahkar://home.test:1", 0, Naming.SHARED);
        adopt("p8", new Motion(Motion.Kind.REPLACE, model.id()));
        assertThat(state.governance().approvedModels()).containsKey(model.id());

        adopt("p9", new Motion(Motion.Kind.WITHDRAW, model.id()));

        assertThat(state.governance().approvedModels()).isEmpty();
        assertThat(state.modelsNamed(model.id()).getFirst().isWithdrawn(Long.MAX_VALUE))
                .as("an older log replays unchanged")
                .isEqualTo(level == FeatureLevel.MEMBER_RIGHTS);
    }

    private String refusalToOverturn(String action) {
        List<String> entries = entries();
        int index =
                IntStream.range(0, entries.size())
                        .filter(i -> entries.get(i).contains("\"action\":\"" + action))
                        .findFirst()
                        .orElseThrow();
        Command open = proposal("p10", new Motion(Motion.Kind.OVERTURN, Integer.toString(index)));
        return String.valueOf(
                Transition.apply(state, new LoggedCommand(new CommandId(1, index), open))
                        .refusal());
    }

    private void writeHistory(int level) {
        apply(new Command.AnnounceCoordinator(new CoordinatorRecord("c1", "c1.test:1", level, "")));
        addAccount("asha", Role.OPERATOR);
        apply(new Command.RaiseLevel(FeatureLevel.RECORD));
        apply(new Command.RaiseLevel(level));
        apply(
                new Command.AddTicketKey(
                        new TicketKeyRecord("k1", new Encoded(new byte[] {-1, -2}))));
        apply(new Command.AnnounceCoordinator(new CoordinatorRecord(CONTROLS, "", level, "")));
        apply(new Command.ForgetCoordinator(CONTROLS));
        accounts();
        models();
        machines();
        signingKeys();
        votes();
        if (level >= FeatureLevel.MEMBER_RIGHTS) {
            keyApproval();
        }
        state = RecordRules.restored(state, now);
        if (level >= FeatureLevel.MEMBER_RIGHTS) {
            act(new Command.ChangeDefaults(model("tiny", 2).id(), "top_k=20 file=on"));
        }
    }

    private void writeWholeHistory() {
        writeHistory(FeatureLevel.MEMBER_RIGHTS);
        apply(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1.test:1", FeatureLevel.GUESTS, "")));
        apply(new Command.RaiseLevel(FeatureLevel.GUESTS));
        act(new Command.SetAccess(state.accounts().access().withOpenSignup(true).readyForGuests()));
        for (String id : List.of("g1", "g2", "g3")) {
            apply(
                    new Command.SignUp(
                            "",
                            id,
                            id.equals("g1") ? "esha" : "wombat-" + id,
                            id,
                            hash(id),
                            now,
                            Optional.empty(),
                            hash("network"),
                            hash("code")));
        }
        act(new ManageAccounts(Kind.SUSPEND, List.of("g1", "g2"), "spam", now + 9, now));
        act(new ManageAccounts(Kind.REINSTATE, List.of("g1"), "", 0, now));
        act(new ManageAccounts(Kind.ADMIT, List.of("g1"), "", 0, now));
        act(new ManageAccounts(Kind.DELETE, List.of("g2"), "", 0, now));
        Moderation.AddressBlock block =
                new Moderation.AddressBlock(
                        hash("network"), 24, "192.0.2.0/24", "a flood", now, now + 9);
        act(new Command.BlockAddress(block));
        act(new Command.UnblockAddress(block.id()));
        act(new Command.SetNotice("<b> \u0938"));
        act(new Command.SetLockdown(new Moderation.Lockdown(now, "a raid")));
        act(new Command.SetLockdown(Moderation.Lockdown.NONE));
        now += Duration.ofDays(91).toMillis();
        apply(new Command.ExpireGuests(now));
        draftModelWithoutAVote();
    }

    private void draftModelWithoutAVote() {
        apply(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord(
                                "c1", "c1.test:1", FeatureLevel.AUTOMATIC_DRAFTS, "")));
        apply(new Command.RaiseLevel(FeatureLevel.AUTOMATIC_DRAFTS));
        ModelManifest large =
                ManifestReader.read(Fixtures.manifest("large", 4, 20_000_000).toByteArray());
        ModelManifest small =
                ManifestReader.read(Fixtures.manifest("small", 4, 400_000).toByteArray());
        publish(large, "sahkar://home.test:1", 0, Naming.UNIQUE);
        act(
                new Command.ChangePolicy(
                        List.of(new Command.Setting("votes.members_decide", "on")), List.of()));
        publish(small, "sahkar://home.test:1", 0, Naming.DRAFT_ONLY);
    }

    private void accounts() {
        addAccount("bela", Role.MEMBER);
        act(new Command.CreateInvitation(invitation("inv-1", "link")));
        apply(SignUpFixture.of(hash("link"), "chen", "chen", "chen", hash("chen"), now));
        act(new Command.RevokeInvitation("inv-1"));
        act(new Command.ChangeAccount("bot", "bot", Optional.of(Role.SERVICE), "", now));
        act(new Command.ChangeAccount("", "bot", Optional.of(Role.GUEST), "anonymous", now));
        act(new Command.AddKey(new ApiKey("bot", hash("bot"), "bot", "", now, 0)));
        apply(
                new Command.Act(
                        new Actor("asha", AWKWARD, "", now, "bela"),
                        new Command.RevokeKey("bot", now)));
        act(new Command.ChangePolicy(List.of(new Command.Setting("aliases.a", "tiny")), List.of()));
        act(new Command.SetAccess(state.accounts().access().withAnonymous(false)));
        act(new Command.SetPolicy(state.settings().with("pool.max_wait_millis", "7").policy()));
    }

    private void models() {
        ModelManifest first = model("tiny", 1);
        ModelManifest second = model("tiny", 2);
        ModelManifest draft = model("draft", 3);
        publish(first, "sahkar://home.test:1", 0, Naming.UNIQUE);
        publish(first, "https://asha:password@files.test/tiny", 2, Naming.UNIQUE);
        publish(draft, "sahkar://home.test:1", 0, Naming.UNIQUE);
        act(new Command.SetDraftModel(first.id(), draft.id()));
        act(new Command.SetContextLength(first.id(), 256));
        act(new Command.SetPinned(first.id(), true));
        publish(second, "sahkar://home.test:1", 0, Naming.REPLACE);
        apply(new Command.CompletePublication(second.id(), now));
        act(new Command.ScheduleWithdrawal(draft.id(), now, now + Duration.ofDays(9).toMillis()));
        act(new Command.ScheduleWithdrawal(draft.id(), now, 0));
        apply(new Command.WithdrawModel(first.id()));
    }

    private void machines() {
        act(
                new Command.IssueToken(
                        new JoinTokenRecord(hash("token"), WORKER, 2, now + 9, "bela"), now));
        for (int number : List.of(1, 2)) {
            NodeRecord node =
                    new NodeRecord(WORKER, "w" + number, number, new Encoded(new byte[] {7}), now);
            apply(new Command.EnrolNode(node, ""));
            apply(new Command.RegisterWorker(Fixtures.worker(node.id(), 1 << 30, 1)));
        }
        Work work = new Work(1, 1);
        apply(
                new Command.PostUsage(
                        new UsageBatch(
                                "c1",
                                1,
                                1,
                                now,
                                new TreeMap<>(Map.of("chen", work)),
                                new TreeMap<>(Map.of("w1", work)),
                                Work.NONE,
                                ActivityHistory.EMPTY,
                                new TreeMap<>())));
        NodeRecord first = new NodeRecord(WORKER, "w1", 1, new Encoded(new byte[] {7}), now);
        apply(new Command.EnrolNode(first, hash("token")));
        Actor owner = new Actor("bela", "", "", now);
        apply(new Command.Act(owner, new Command.ClaimCredits("w1")));
        apply(new Command.Act(owner, new Command.RevokeNode(WORKER, "w1", now, now + 9)));
        act(new Command.ExcludeWorker(new Exclusion("w2", AWKWARD, now)));
        act(new Command.ReadmitWorker("w2"));
        act(new Command.RevokeNode(WORKER, "w2", now, now + 9));
        act(new Command.ForgetWorker("w2"));
    }

    private void signingKeys() {
        TestDevice lost = new TestDevice("lost");
        TestDevice laptop = new TestDevice("laptop");
        apply(new Command.RegisterSigningKey("chen", lost.key(), false, now));
        sign(lost, new Statement.AddDevice(laptop.key()));
        sign(lost, new Statement.RemoveDevice(laptop.key().id()));
        apply(new Command.RegisterSigningKey("chen", laptop.key(), true, now));
        sign(lost, new Statement.NewApiKey(hash("api key")));
        apply(new Command.RegisterSigningKey("chen", phone.key(), true, now));
        now += Duration.ofDays(31).toMillis();
        apply(new Command.AdvanceRecord(now));
    }

    private void votes() {
        adopt("p1", Motion.POLICY, new Proposal.Change("about.name", "\"\u0938\u0939\" \\"));
        act(new Command.ChangePolicy(List.of(new Command.Setting("about.name", "")), List.of()));
        adopt("p2", new Motion(Motion.Kind.OVERTURN, Integer.toString(record().size() - 1)));
        addAccount("dev", Role.OPERATOR);
        adopt("p3", new Motion(Motion.Kind.EXPEL, "dev"));
    }

    private void keyApproval() {
        TestDevice device = new TestDevice("new");
        act(
                new Command.AddKey(
                        new ApiKey(
                                "issued",
                                hash("issued"),
                                "bela",
                                "",
                                now,
                                0,
                                Optional.of(Role.MEMBER),
                                "asha",
                                List.of(),
                                List.of())));
        apply(new Command.RegisterSigningKey("issued", device.key(), true, now));
        adopt(
                "p4",
                new Motion(
                        Motion.Kind.APPROVE_KEY, KeyApproval.subject("bela", device.key().id())));
    }

    private void adopt(String id, Motion motion, Proposal.Change... changes) {
        int entry = record().size();
        apply(proposal(id, motion, changes));
        sign(phone, new Statement.Ballot(id, record().leafHash(entry), true));
        if (!id.equals("p4")) {
            apply(new Command.CastVote(id, "asha", true, now));
            apply(new Command.CastVote(id, "bela", true, now));
        }
        apply(new Command.CloseProposal(id, now));
    }

    private Command proposal(String id, Motion motion, Proposal.Change... changes) {
        return new Command.OpenProposal(
                new Proposal(
                        id,
                        "chen",
                        AWKWARD,
                        List.of(changes),
                        now,
                        state.assembly().rules(),
                        new TreeMap<>(),
                        Optional.empty(),
                        motion,
                        Optional.empty()),
                Optional.empty());
    }

    private void sign(TestDevice device, Statement.Content content) {
        String text = TestDevice.nextStatement(state, "chen", content);
        apply(new Command.SubmitStatement(text, device.sign(text), now, DeviceLabels.Kind.DEVICE));
    }

    private void addAccount(String name, Role role) {
        apply(new Command.PutAccount(new Account(name, name, role, AccessPolicy.MEMBER, now)));
        apply(new Command.AddKey(new ApiKey(name, hash(name), name, "", now, 0)));
    }

    private Invitation invitation(String id, String link) {
        return new Invitation(id, hash(link), "asha", Role.MEMBER, 2, now, now + 9, false);
    }

    private static ModelManifest model(String name, int version) {
        byte[] digest = new byte[32];
        Arrays.fill(digest, (byte) version);
        return ManifestReader.read(
                Fixtures.manifest(name, 4 - version).toBuilder()
                        .setDigest(ByteString.copyFrom(digest))
                        .build()
                        .toByteArray());
    }

    private void publish(ModelManifest model, String source, int minStages, Naming naming) {
        act(new Command.PublishModel(model, List.of(source), minStages, now, naming));
    }

    private void act(Command command) {
        apply(new Command.Act(new Actor("asha", "why", "", now), command));
    }

    private void apply(Command command) {
        int size = record().size();
        commands++;
        Outcome outcome =
                Transition.apply(
                        state,
                        new LoggedCommand(new CommandId(0, commands), command, commands, now));
        assertThat(outcome.refusal()).as(command.toString()).isNull();
        state = outcome.state();
        if (record().size() > size) {
            Command inner = command instanceof Command.Act act ? act.command() : command;
            recordedCommands.add(inner.getClass().getSimpleName());
        }
    }

    private MerkleLog record() {
        return state.governance().record();
    }

    private List<String> entries() {
        List<String> entries = new ArrayList<>();
        for (int index = 0; index < record().size(); index++) {
            StringBuilder line = new StringBuilder();
            for (var bytes = record().entryBytes(index); bytes.hasRemaining(); ) {
                int value = bytes.get() & 0xff;
                boolean plain = value >= ' ' && value <= '~' && value != '%';
                line.append(plain ? Character.toString(value) : "%%%02X".formatted(value));
            }
            entries.add(line.toString());
        }
        return entries;
    }

    private static String hash(String secret) {
        return Sha256.hexOf(secret.getBytes(StandardCharsets.UTF_8));
    }

    private static String docs() throws IOException {
        return Files.readString(Path.of("../docs/internals/record.md"));
    }
}
