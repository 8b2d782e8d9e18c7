package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.coordinator.BackupStore;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.MachineHistory;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.SignupProblem;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.SignupRules;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.member.DeviceKey;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.governance.GuestPolicy;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ProjectorProfile;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * This build opens the data that each released version left on disk; see released/README.md.
 *
 * <p>Real processes run on the machine's clock, so only facts that hold on any date are asserted on
 * them. The coordinators that run in this JVM have a clock that starts at {@link #LATER}.
 */
@SystemStage
class ReleasedDataIT {
    private static final String MODEL_NAME = "sahkar-tiny-q8_0";
    private static final String MODEL =
            MODEL_NAME + "@3d0e22ecd6807f25e9aabeef57e15150b02503cf833b510440d665b4f2340e8e";
    private static final String SHARD = "worker/shards/" + MODEL + "/blocks-0-6.gguf";
    private static final String AUTOMATIC_BACKUP = "data/backups/pool-20261226T060145Z.backup";
    private static final String BELAS_OPERATOR_KEY =
            "sk-sahkar-f7839679ad00123fbcbf7cc2a9108485ab346f3a999517f9";

    /** Years after every deadline in the fixtures. */
    private static final Instant LATER = Instant.parse("2036-06-01T12:00:00Z");

    /** The byte ranges of the shard's weights in the model file. */
    private static final List<Span> WEIGHTS =
            List.of(
                    new Span(39_008, 456_800),
                    new Span(37_984, 39_008),
                    new Span(456_800, 4_229_216));

    @TempDir private Path scratch = Path.of("");

    private record Span(int from, int to) {}

    /**
     * A fixture and what it holds. A row is the leading columns of a line of a CLI table.
     *
     * @param memberKey an API key of a member
     * @param policy settings as they were written
     * @param voted settings that change when the proposal's deadline passes
     * @param ledgerRows account, balance, earned and spent
     * @param result of the proposal, after its deadline
     */
    record Fixture(
            int format,
            String snapshot,
            String memberKey,
            Map<String, String> policy,
            Map<String, String> voted,
            List<String> keyRows,
            List<String> ledgerRows,
            String proposal,
            String result) {
        Path resolve(String path) {
            return Path.of("src/test/resources/released/" + format, path).toAbsolutePath();
        }

        @Override
        public String toString() {
            return "format " + format;
        }
    }

    private static final Fixture FORMAT_1 =
            new Fixture(
                    1,
                    "snapshot.1_42",
                    "sk-sahkar-fd8c23e3ccd9118bd2180b3de08e7a544f46eb879e834226", // asha's
                    Map.of(
                            "tiers.member.requests_per_minute", "77",
                            "pool.withdrawal_notice_seconds", "1209600",
                            "pool.max_session_positions", "8192"),
                    Map.of("tiers.member.requests_per_minute", "60"),
                    List.of(
                            "key-a6354655aa0b83e9 asha member",
                            "key-1dbfd9ceaadfda1f bela operator",
                            "key-2e46774f7d9b8eb7 chitra member"),
                    List.of(
                            "asha 0.003708 0.006168 0.002460",
                            "chitra -0.003708 0.000000 0.003708"),
                    "p-b7e435",
                    "adopted: 1 for it, 0 against");

    private static final Fixture FORMAT_2 =
            new Fixture(
                    2,
                    "snapshot.1_52",
                    "sk-sahkar-6dc426dbf6f6ea758b8478579c07d0760003d04faf2067e4", // chitra's
                    Map.of(
                            "tiers.member.requests_per_minute", "88",
                            "tiers.member.tokens_per_day", "500000",
                            "members_invite", "on",
                            "pool.audit_interval_millis", "0"),
                    Map.of(),
                    List.of(
                            "key-ca53d3432ce40836 asha member",
                            "key-a4f586539ad8884d bela member",
                            "key-611389902548efda bela operator",
                            "key-ca8c29005bb293f0 chitra member"),
                    List.of(
                            "asha 0.001956 0.001956 0.000000",
                            "chitra -0.001956 0.000000 0.001956"),
                    "p-02c6a5",
                    "adopted: 2 for it, 0 against, of 3 members");

    private static final Fixture FORMAT_3 =
            new Fixture(
                    3,
                    "snapshot.1_52",
                    "sk-sahkar-f4f4075f94f2b81e11811898a0d09ef0f8ce8afb450bb703", // chitra's
                    Map.of(
                            "tiers.guest.requests_per_minute",
                            "9",
                            "signup.open",
                            "on",
                            "signup.guest_machines",
                            "1",
                            "about.name",
                            "वन Forest",
                            "about.description",
                            "A pool for tests",
                            "about.contact",
                            "bela@example.org"),
                    Map.of(),
                    List.of(
                            "key-332eb6870bb45c2e asha member",
                            "key-b472c11074639ace asha-devi guest guest",
                            "key-baad1d3580edcef5 bela operator",
                            "key-ff6c20661a3ae34b chitra member"),
                    List.of(
                            "asha 0.001356 0.001356 0.000000",
                            "chitra -0.001356 0.000000 0.001356"),
                    "p-9af3fd",
                    "adopted: 2 for it, 0 against, of 3 members");

    static List<Fixture> fixtures() {
        return List.of(FORMAT_1, FORMAT_2, FORMAT_3);
    }

    @ParameterizedTest
    @MethodSource("fixtures")
    void aPoolResumesAndServesFromTheWorkersOwnShard(Fixture fixture) throws Exception {
        copyCoordinator(fixture);
        Folders.copy(fixture.resolve("data/worker"), scratch.resolve("w-one/worker"));
        Path shard = scratch.resolve("w-one").resolve(SHARD);
        assembleShard(shard);
        FileTime written = Files.getLastModifiedTime(shard);

        try (TestPool pool = TestPool.start(scratch)) {
            assertStateIsIntact(fixture, pool.address());
            pool.startWorker("w-one", "--owner", "asha");
            pool.awaitServed(MODEL);
            assertThat(Files.getLastModifiedTime(shard))
                    .as("not downloaded again")
                    .isEqualTo(written);
            assertThat(pool.status().getModelsList())
                    .singleElement()
                    .satisfies(model -> assertThat(model.getBlockCount()).isEqualTo(6));
            assertCompletes(pool, fixture.memberKey());
        }
    }

    @ParameterizedTest
    @MethodSource("fixtures")
    void theDataFolderOpensYearsLater(Fixture fixture) throws IOException {
        copyCoordinator(fixture);
        withCoordinator(address -> assertStateAfterDeadline(fixture, address));
    }

    @ParameterizedTest
    @MethodSource("fixtures")
    void aBackupIsRestored(Fixture fixture) throws IOException {
        String backup = fixture.resolve("backup").toString();
        run(Map.of(), "coordinator", "restore", backup, "--id", "alpha");
        withCoordinator(address -> assertStateAfterDeadline(fixture, address));
    }

    @ParameterizedTest
    @MethodSource("fixtures")
    void thePolicyIsReadAsItWasWritten(Fixture fixture) throws IOException {
        assertThat(readBackup(fixture, "backup").settings().all())
                .containsAllEntriesOf(fixture.policy());
        try (Stream<Path> files = Files.walk(fixture.resolve("data/coordinator/log"));
                InputStream snapshot =
                        Files.newInputStream(
                                files.filter(file -> file.endsWith(fixture.snapshot()))
                                        .findAny()
                                        .orElseThrow())) {
            assertThat(SnapshotCodec.read(snapshot).settings().all())
                    .containsAllEntriesOf(fixture.policy());
        }
    }

    @Test
    void format1HasAnOpenProposal() throws IOException {
        assertThat(readBackup(FORMAT_1, "backup").assembly().openProposals())
                .singleElement()
                .satisfies(proposal -> {
                    assertThat(proposal.id()).isEqualTo(FORMAT_1.proposal());
                    assertThat(proposal.votes().values()).containsExactly(true);
                    assertThat(Instant.ofEpochMilli(proposal.closesAtMillis()).toString())
                            .startsWith("2026-12-24");
                });
    }

    /** {@code SavedAddressesTest} reads the listen addresses. */
    @Test
    void format2HasAutomaticBackupsKnownCoordinatorsAndFeatureLevel12() throws IOException {
        assertThat(new BackupStore(FORMAT_2.resolve("data/backups")).newest())
                .contains(Instant.parse("2026-12-26T06:01:45Z"));
        PoolState automatic = readBackup(FORMAT_2, AUTOMATIC_BACKUP);
        assertThat(automatic.settings().all()).containsAllEntriesOf(FORMAT_2.policy());
        assertThat(automatic.cluster().level()).isEqualTo(12);
        assertThat(KnownCoordinators.load(FORMAT_2.resolve("data/worker")).all())
                .containsExactly("127.0.0.1:7511");
    }

    @Test
    void format2KeepsARolePerKey() throws IOException {
        copyCoordinator(FORMAT_2);
        withCoordinator(address -> {
            Map<String, String> operator = Map.of("SAHKAR_API_KEY", BELAS_OPERATOR_KEY);
            assertRows(run(operator, "keys", "list", "-c", address), FORMAT_2.keyRows());
            run(operator, "policy", "set", "members_invite=off", "-c", address);
            Map<String, String> member = Map.of("SAHKAR_API_KEY", FORMAT_2.memberKey());
            assertThat(run(member, "keys", "list", "-c", address))
                    .contains("chitra")
                    .doesNotContain("asha", "bela");
        });
    }

    @Test
    void format3HasInvitationsThatItsLinksStillMatch() throws IOException {
        AccountRegistry accounts = readBackup(FORMAT_3, "backup").accounts();
        long written = Instant.parse("2026-12-27T00:00:00Z").toEpochMilli();
        assertThat(
                        List.of(
                                "DSvyzU5ZkXunE1J4ArM4QQ",
                                "ieDr8F_oVT6zYoOg9NxIwg",
                                "94HX1Fx2MSuacaoKYvqafQ"))
                .map(secret ->
                        SignupRules.checkInvitation(accounts, ApiKeyFormat.hash(secret), written)
                                .map(SignupProblem::code)
                                .orElse("open"))
                .containsExactly("open", "invitation_used", "invitation_revoked");
        assertThat(accounts.accounts().values())
                .filteredOn(Account::signedUp)
                .map(Account::name)
                .containsExactlyInAnyOrder("asha-devi", "bela", "chitra");
    }

    @Test
    void format3HasMachinesAndTokensThatAnAccountOwns() throws IOException {
        PoolState state = readBackup(FORMAT_3, "tls-backup");
        String owner = state.accounts().findByName("asha-devi").orElseThrow().id();
        assertThat(state.cluster().level()).isEqualTo(13);
        assertThat(state.workers().values()).map(WorkerRecord::owner).containsExactly("bela");
        assertThat(state.accountOf("w-one")).isEqualTo("asha-devi");
        assertThat(state.members().tokens().values())
                .map(JoinTokenRecord::owner)
                .containsExactly(owner);
    }

    @Test
    void format4HasAMemoryProfileInItsManifest() throws IOException {
        PoolState state =
                PoolBackup.read(
                        Files.readAllBytes(Path.of("src/test/resources/released/4/backup")));

        assertThat(state.models().values())
                .singleElement()
                .satisfies(model -> {
                    MemoryProfile profile = model.manifest().memoryProfile().orElseThrow();
                    assertThat(profile.kvBytesPerPosition().toList())
                            .hasSize(6)
                            .containsOnly(model.manifest().kvBytesPerPositionPerBlock());
                });
    }

    @Test
    void format5KeepsItsRecordAndItsSigningKeys() throws IOException {
        Path fixture = Path.of("src/test/resources/released/5").toAbsolutePath();
        PoolState state = PoolBackup.read(Files.readAllBytes(fixture.resolve("backup")));
        assertThat(state.accounts().keys().values())
                .map(ApiKey::servedBy)
                .contains(List.of("asha"));
        run(
                Map.of(),
                "coordinator",
                "restore",
                fixture.resolve("backup").toString(),
                "--id",
                "alpha");
        Folders.copy(fixture.resolve("data/record"), data().resolve("record"));
        PrivateFiles.write(
                data().resolve(DeviceKey.FILE),
                Files.readAllBytes(fixture.resolve("data").resolve(DeviceKey.FILE)));

        withCoordinator(address -> {
            await().untilAsserted(() ->
                    assertThat(runAsOperator(address, "vote", "show", "p-af8565"))
                            .contains("no quorum: 0 for it, 1 against"));
            String key = runAsOperator(address, "member", "recover", "asha").strip();
            assertRows(
                    runAsOperator(address, "member", "list", "--key", key),
                    List.of("asha yes no 1", "bela yes yes 1"));
            assertRows(runAsOperator(address, "ledger"), List.of("asha 0.003912"));
            assertThat(runAsOperator(address, "record", "verify", "--key", key))
                    .contains("is valid", "20  entries unchanged", "3  signed ballots");
        });
    }

    @Test
    void format6KeepsAModelsContextLengthAndTheCacheLifetime() throws IOException {
        Path backup = Path.of("src/test/resources/released/6/backup").toAbsolutePath();
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withLog((address, log) -> {
            assertThat(runAsOperator(address, "models", "--json"))
                    .containsPattern("\"context_length\" : 384")
                    .contains("\"uses_file_defaults\" : false");
            assertThat(runAsOperator(address, "policy"))
                    .containsPattern("pool.resting_session_millis\\W+7200000");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");

            await().until(() -> log.state().cluster().level() == FeatureLevel.SUPPORTED);
            runAsOperator(
                    address,
                    "policy",
                    "set",
                    "pool.cache_on_disk=yes",
                    "ledger.cached_prompt_percent=2");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format7KeepsPinsNamesAliasesAndAddresses() throws IOException {
        Path backup = Path.of("src/test/resources/released/7/backup").toAbsolutePath();
        assertThat(PoolBackup.read(Files.readAllBytes(backup)).workers().values())
                .map(WorkerRecord::name)
                .containsExactly("रसोई PC");
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");
        assertThat(data().resolve("coordinator/addresses")).hasContent("listen=127.0.0.1:7711");

        withCoordinator(address -> {
            assertThat(runAsOperator(address, "models"))
                    .containsPattern("(?m)^tiny .*, pinned$")
                    .doesNotContainPattern("(?m)^spare .*pinned");
            assertThat(runAsOperator(address, "models", "unpin", "tiny"))
                    .startsWith("tiny@66f65c27");
            assertThat(runAsOperator(address, "policy"))
                    .contains("aliases.default=tiny,spare", "models.min_keep_alive_seconds=60");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format8KeepsProjectorsAndIrregularSplitPoints() throws IOException {
        Path backup = Path.of("src/test/resources/released/8/backup").toAbsolutePath();
        PoolState state = PoolBackup.read(Files.readAllBytes(backup));
        assertThat(state.modelsNamed("qwen3vl").getFirst().manifest().projector())
                .isEqualTo(new ProjectorProfile(1_107_680, 57_409_536, false, 4));
        assertThat(state.modelsNamed("glm-dsa").getFirst().manifest().cuts().starts())
                .containsExactly(0, 1, 3, 4);
        assertThat(state.placement().of("worker-1"))
                .anyMatch(shard ->
                        shard.modelId().startsWith("glm-dsa@") && shard.span().first() == 3);
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withCoordinator(address -> {
            assertThat(runAsOperator(address, "models"))
                    .containsPattern("(?m)^qwen3vl .*, reads images")
                    .containsPattern("(?m)^glm-dsa (?!.*reads images)");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format9KeepsSegmentsRecoveryCodesAndTheVerifiersState() throws IOException {
        Path fixture = Path.of("src/test/resources/released/9").toAbsolutePath();
        PoolState state = PoolBackup.read(Files.readAllBytes(fixture.resolve("backup")));
        assertThat(state.governance().record().sealedSize()).isEqualTo(27);
        assertThat(state.cluster().restore().restoredAtMillis()).isEqualTo(1_798_551_623_515L);
        String bela = state.accounts().findByName("bela").orElseThrow().id();
        assertThat(state.governance().member(bela).replacement().orElseThrow().needsApproval())
                .isTrue();

        run(
                Map.of(),
                "coordinator",
                "restore",
                fixture.resolve("backup").toString(),
                "--id",
                "alpha");
        Folders.copy(fixture.resolve("data/record"), data().resolve("record"));

        withCoordinator(address -> {
            await().untilAsserted(() ->
                    assertThat(runAsOperator(address, "record"))
                            .contains("p-63a3b9 missed its quorum"));
            assertThat(runAsOperator(address, "member", "list"))
                    .contains("after approval of bela:396ba7e2be9be1fa");
            assertThat(runAsOperator(address, "keys", "list"))
                    .containsPattern("(?m)^key-fa61147118cf0252 +bela .* asha$");
            String key =
                    runAsOperator(
                                    address,
                                    "member",
                                    "recover",
                                    "--recovery-code",
                                    "6vxc fsgf vdye kxnw ft1w ahc7 t3fj 8zs1")
                            .strip();
            assertThat(runAsOperator(address, "member", "--key", key))
                    .contains("bela has a vote", "Recovery code 4ea12bd5e5fa5e0f", "(this machine)")
                    .doesNotContain("396ba7e2be9be1fa");
            assertThat(runAsOperator(address, "record", "verify", "--key", key))
                    .contains("is valid", "27  entries unchanged");
        });
    }

    @Test
    void format10KeepsTheDiskCacheAndThePriceOfCachedTokens() throws IOException {
        Path backup = Path.of("src/test/resources/released/10/backup").toAbsolutePath();
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withCoordinator(address -> {
            assertThat(runAsOperator(address, "policy").lines())
                    .contains("pool.cache_on_disk=on", "ledger.cached_prompt_percent=7");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format13KeepsThePoolsTotalsEventsAndLabels() throws IOException {
        Path backup = Path.of("src/test/resources/released/13/backup").toAbsolutePath();
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withLog((address, log) -> {
            assertThat(log.state().dashboard().activity().minutes())
                    .containsExactly(Map.entry(29_981_890L, new ActivityHistory.Bucket(1, 12, 0)));
            await().untilAsserted(() ->
                    assertThat(new Http(address).get("/v1/pool").body())
                            .contains(
                                    "{\"at\":1798913330,\"what\":\"joined\",\"machines\":[\"fb0a23d1\"]"));
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format14KeepsItsMeasuresAndItsRecordVerifiesAfterGuestsExpire() throws IOException {
        Path backup = Path.of("src/test/resources/released/14/backup").toAbsolutePath();
        AccountRegistry stored = PoolBackup.read(Files.readAllBytes(backup)).accounts();
        assertThat(stored.access().guests()).isEqualTo(new GuestPolicy(true, 100_000_000, 90));
        assertThat(stored.access().profile().terms()).isEqualTo("Be kind.");
        assertThat(stored.findByName("farid").orElseThrow().suspension()).isEqualTo("spam");
        assertThat(stored.moderation().notice()).isEqualTo("Welcome.");
        assertThat(stored.moderation().lockdown().reason()).isEqualTo("a raid");
        assertThat(stored.moderation().blocks().values())
                .map(Moderation.AddressBlock::network)
                .containsExactlyInAnyOrder("", "198.51.100.0/24");
        assertThat(stored.moderation().reports())
                .singleElement()
                .extracting(Moderation.Report::donors)
                .isEqualTo(List.of(stored.findByName("dev").orElseThrow().recordName()));
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withLog((address, log) -> {
            await().until(() -> log.state().accounts().findByName("farid").isEmpty());
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
            assertThat(runAsOperator(address, "record"))
                    .contains("for being idle")
                    .doesNotContain("farid", "gone");
        });
    }

    @Test
    void format15KeepsADonorsHistoryNameAndApplication() throws IOException {
        Path backup = Path.of("src/test/resources/released/15/backup").toAbsolutePath();
        PoolState stored = PoolBackup.read(Files.readAllBytes(backup));
        DonorProfile profile = stored.accounts().findByName("ravi").orElseThrow().profile();
        assertThat(profile.publicName()).isEqualTo("Ravi's attic");
        assertThat(profile.application()).isEqualTo("I lend a PC.");
        assertThat(stored.dashboard().histories().values())
                .flatMap(MachineHistory::days)
                .singleElement()
                .satisfies(day -> {
                    assertThat(day.tokens()).isEqualTo(20);
                    assertThat(day.onlineMillis()).isPositive();
                });
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withLog((address, log) -> {
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
            assertThat(runAsOperator(address, "record")).doesNotContain("attic", "I lend a PC.");
        });
    }

    @Test
    void format16KeepsItsSafeDefaultsAndACoordinatorsOptions() throws IOException {
        var _ = restore("16/backup");
        assertThat(data().resolve("coordinator/options")).content().contains("visibility", "cors");

        withLog((address, log) -> {
            assertThat(log.state().policy().defaultMaxTokens()).isZero();
            assertThat(runAsOperator(address, "record")).contains("safe defaults after an upgrade");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format17KeepsADeclinedDraftModelAndOneThatOnlyDrafts() throws IOException {
        var _ = restore("17/backup");

        withLog((address, log) -> {
            assertThat(log.state().models().values())
                    .extracting(ModelRecord::isDraftOnly, ModelRecord::draftModelId)
                    .containsExactly(tuple(true, ""), tuple(false, DraftChoice.NONE));
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format18KeepsHowMuchFlexCounts() throws IOException {
        var _ = restore("18/backup");

        withLog((address, log) -> {
            assertThat(log.state().accounts().access().flexPercent()).isEqualTo(25);
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format21KeepsTheFindingsOfReplaysAndTheWithheldCredits() throws IOException {
        PoolState stored =
                PoolBackup.read(
                        Files.readAllBytes(Path.of("src/test/resources/released/21/backup")));
        assertThat(stored.accounts().findByName("late").orElseThrow().suspension())
                .contains("replays");
        assertThat(stored.accounts().moderation().reports())
                .map(Moderation.Report::category)
                .containsOnly(
                        Moderation.Report.Category.FAILED, Moderation.Report.Category.FAILED_ALONE);
        assertThat(stored.ledger().earnings().values())
                .anyMatch(entry -> entry.withheldMicros() == 40_060);
        var _ = restore("21/backup");

        withLog((address, _) ->
                assertThat(runAsOperator(address, "record", "verify")).contains("is valid"));
    }

    @Test
    void format20KeepsTheRecoveryCodeOfAnAdmittedGuest() throws IOException {
        var _ = restore("20/backup");

        withLog((address, _) -> {
            String code = "sahkar-guest-b11b-81f5-2554-247c-94db-3c80-8436-8c04";
            assertThat(runAsOperator(address, "member", "recover", "--recovery-code", code))
                    .contains("sk-sahkar-");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format19KeepsAModelWithoutWeights() throws IOException {
        var _ = restore("19/backup");

        withLog((address, log) -> {
            assertThat(log.state().models().values())
                    .singleElement()
                    .matches(model -> !model.manifest().hasWeights());
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    /** Format 3 predates the record and lockdowns. */
    @ParameterizedTest
    @CsvSource({"3/backup, false", "15/backup, true"})
    void aRestoreHoldsGuestsUntilAnOperatorEndsTheLockdown(String backup, boolean guestsWorker)
            throws IOException {
        assertThat(restore(backup))
                .contains(
                        "sahkar people suspend",
                        "sahkar people delete",
                        "sahkar people block",
                        "sahkar lockdown off");

        withLog((address, log) -> {
            await().until(() -> log.state().cluster().level() == FeatureLevel.SUPPORTED);
            List<String> anyone = List.of(WorkerStandings.ANYONE);
            String worker = log.state().workers().firstKey();
            assertThat(new WorkerStandings(log.state()).allows(anyone, worker))
                    .isEqualTo(!guestsWorker);
            assertThat(runAsOperator(address, "lockdown")).contains("Suspended: 1 guest and");
            assertThat(runAsOperator(address, "status"))
                    .contains("restored from a backup", "sahkar lockdown off");
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");

            runAsOperator(address, "lockdown", "off");

            assertThat(new WorkerStandings(log.state()).allows(anyone, worker)).isTrue();
            assertThat(runAsOperator(address, "status")).doesNotContain("lockdown");
        });
    }

    @Test
    void aRestoredPoolWithoutGuestsIsNotHeldAndItsFilesArePrivate() throws IOException {
        assertThat(restore("10/backup")).doesNotContain("sahkar lockdown off");
        Path folder = data().resolve("coordinator");
        assertThat(mode(folder)).isEqualTo("rwx------");
        Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
        Path backup = Files.createFile(scratch.resolve("pool.backup"));
        Files.createFile(scratch.resolve("pool.backup.partial"));
        Path export = scratch.resolve("ledger.csv");

        withLog((address, log) -> {
            assertThat(log.state().accounts().moderation().lockdown().isActive()).isFalse();
            runAsOperator(address, "coordinator", "backup", backup.toString());
            runAsOperator(address, "ledger", "export", export.toString());
        });

        assertThat(mode(folder)).as("a folder of an earlier release").isEqualTo("rwx------");
        assertThat(List.of(mode(backup), mode(export))).containsOnly("rw-------");
    }

    /** Returns the command's warnings. */
    private String restore(String backup) {
        InProcessCli.Run run =
                InProcessCli.run(
                        Map.of("HOME", scratch.toString(), "SAHKAR_DATA", data().toString()),
                        "coordinator",
                        "restore",
                        Path.of("src/test/resources/released", backup).toAbsolutePath().toString(),
                        "--id",
                        "alpha");
        Pool.succeeded(run);
        return run.err();
    }

    private static String mode(Path path) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(path));
    }

    /** The second pool has open sign-up. The workers are not guests'. */
    @ParameterizedTest
    @CsvSource({"0f394533/backup, false", "3/backup, true"})
    void anUpgradedPoolGetsSafeDefaultsAndKeepsItsGuests(String backup, boolean hasGuests)
            throws IOException {
        PoolState stored =
                PoolBackup.read(Files.readAllBytes(Path.of("src/test/resources/released", backup)));
        PoolState state = stored;
        List<Command> upgrade = new ArrayList<>();
        stored.cluster()
                .coordinators()
                .keySet()
                .forEach(id ->
                        upgrade.add(
                                new Command.AnnounceCoordinator(
                                        new CoordinatorRecord(
                                                id, "", FeatureLevel.SUPPORTED, ""))));
        upgrade.add(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("alpha", "", FeatureLevel.SUPPORTED, "")));
        upgrade.add(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
        upgrade.add(new Command.ExpireGuests(LATER.toEpochMilli()));
        upgrade.add(new Command.ExpireGuests(LATER.plus(Duration.ofDays(365)).toEpochMilli()));
        for (Command command : upgrade) {
            Outcome outcome =
                    Transition.apply(
                            state,
                            new LoggedCommand(
                                    new CommandId(94, upgrade.indexOf(command)), command));
            assertThat(outcome.refusal()).isNull();
            state = outcome.state();
        }

        WorkerStandings standings = new WorkerStandings(state);
        assertThat(state.workers().keySet())
                .isNotEmpty()
                .allMatch(id -> standings.allows(List.of(), id));
        assertThat(state.accounts().access())
                .isEqualTo(
                        stored.accounts()
                                .access()
                                .withGuests(GuestPolicy.NONE.withNeedConsent(hasGuests)));
        assertThat(state.policy().defaultMaxTokens()).isZero();
        assertThat(state.accounts().accounts().keySet())
                .isEqualTo(stored.accounts().accounts().keySet());
        assertThat(state.ledger()).isEqualTo(stored.ledger());
    }

    @Test
    void format12KeepsAModelsDefaults() throws IOException {
        Path backup = Path.of("src/test/resources/released/12/backup").toAbsolutePath();
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withCoordinator(address -> {
            assertRows(
                    runAsOperator(address, "models", "defaults", "strict"),
                    List.of(
                            "temperature 0.3 operator 0.6",
                            "top_k 1 file 1",
                            "reasoning_budget 4096 operator"));
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
        });
    }

    @Test
    void format11KeepsTheNamesOfDevicesAndWhichApiKeyEachHas() throws IOException {
        Path fixture = Path.of("src/test/resources/released/11").toAbsolutePath();
        String firstKey = "sk-sahkar-ab86cb62b0604c278c5a7b403ed7fc2970f201602d70ca75";
        String secondKey = "sk-sahkar-3b62e0e2eba3f4c9d59c76dd1216bef035235cdfccee1ff5";
        run(
                Map.of(),
                "coordinator",
                "restore",
                fixture.resolve("backup").toString(),
                "--id",
                "alpha");
        Files.copy(fixture.resolve("data/signing.key"), data().resolve("signing.key"));

        withCoordinator(address -> {
            assertThat(runAsOperator(address, "member", "--key", secondKey))
                    .contains(
                            "688fe4e4c1e11797: Command line on vm, since 2026-12-31T10:05:29Z",
                            "3ba5a8c137af5e57: Command line on vm, since 2026-12-31T10:05:34Z");
            assertThat(
                            runAsOperator(
                                    address,
                                    "member",
                                    "remove-device",
                                    "3ba5a8c137af5e57",
                                    "--key",
                                    firstKey))
                    .doesNotContain("3ba5a8c137af5e57");
            assertThat(
                            InProcessCli.run(
                                            Map.of(),
                                            "member",
                                            "-c",
                                            address,
                                            "--key",
                                            secondKey,
                                            "--data",
                                            data().toString())
                                    .err())
                    .contains("API key");
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4, 5, 6, 7, 8, 9})
    void anEarlierFormatKeepsChatsOffTheDisksAndChargesCachedTokensInFull(int format)
            throws IOException {
        Path backup = Path.of("src/test/resources/released/" + format, "backup");
        assertThat(PoolBackup.read(Files.readAllBytes(backup)).settings().all())
                .containsEntry("pool.cache_on_disk", "off")
                .containsEntry("ledger.cached_prompt_percent", "100");
    }

    /** The roots were computed from the fixtures with a separate implementation of RFC 9162. */
    @ParameterizedTest
    @CsvSource({
        "5, 20, 24317ade3ae1a6dfc755686fde517e017eb34bbd6ec5cef4d5fcc9201c9874f9",
        "6, 4, a4c7df2e5c299d8e12d4defe53032a4ffc7d1e737986e589cdaa7a2ad6180a4b",
        "7, 8, 645f659feeb55983a72b2919b099e571432adb94bc06d25071085ffd47df9351",
        "8, 4, 63250817aa8c2f1e0ff86ccb22522f3b9aaff95cd39de04afba7f4d209d5c2e7"
    })
    void aRecordKeepsItsRootWhenItIsSealed(int format, int size, String root) throws IOException {
        Path backup = Path.of("src/test/resources/released/" + format, "backup").toAbsolutePath();
        Path again = scratch.resolve("sealed.backup");
        run(Map.of(), "coordinator", "restore", backup.toString(), "--id", "alpha");

        withLog((address, log) -> {
            await().until(() -> log.state().cluster().level() == FeatureLevel.SUPPORTED);
            assertThat(log.propose(new Command.SealRecord(0, size))).isEmpty();
            assertThat(HexFormat.of().formatHex(log.state().governance().record().rootHash(size)))
                    .isEqualTo(root);
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
            runAsOperator(address, "coordinator", "backup", again.toString());
        });

        assertThat(PoolBackup.read(Files.readAllBytes(again)).governance().record().sealedSize())
                .isEqualTo(size);
    }

    @ParameterizedTest
    @CsvSource({
        "aceacb33, 99, 20, 8ed2fecebd2942a0de4948b0753db617c993e2277c41bc4e6cc4f1897400e344",
        "1cac1d01, 111, 13, 456f4b04f9ba49a221450b068e01423bc5682d076b94870b57a1371c1af63f9a",
        "05dcc733, 122, 12, c299f5c577df176a46a36218104c1d378af5615ad21e6d458164c227d4b00382",
        "0f394533, 133, 13, ed640feb09c6703fcb7e426aa6ddb9924a1e076051b1712f3263cac4496dfb94",
        "b8bff474, 133, 13, e9d99d62c9d747cfaafb75f565bf3eba982bca1692e5942be984e0265526b140"
    })
    void aReleasesDataFolderAndBackupKeepTheirState(
            String release, String requestsPerMinute, int size, String root) throws IOException {
        Path fixture = Path.of("src/test/resources/released", release).toAbsolutePath();
        PoolState backup = PoolBackup.read(Files.readAllBytes(fixture.resolve("backup")));
        Folders.copy(fixture.resolve("data/coordinator"), data().resolve("coordinator"));

        withLog((address, log) -> {
            await().until(() -> log.state().cluster().level() == FeatureLevel.SUPPORTED);
            String credits = release.equals("b8bff474") ? "0.001776" : "0.001956";
            assertRows(
                    runAsOperator(address, "ledger"),
                    List.of("asha " + credits, "chitra -" + credits));
            assertThat(log.state().policy().defaultMaxTokens()).isZero();
            assertThat(runAsOperator(address, "record", "verify")).contains("is valid");
            for (PoolState state : List.of(backup, log.state())) {
                assertThat(state.settings().all())
                        .containsEntry("tiers.member.requests_per_minute", requestsPerMinute);
                assertThat(state.models()).containsOnlyKeys(MODEL);
                assertThat(HexFormat.of().formatHex(state.governance().record().rootHash(size)))
                        .isEqualTo(root);
            }
        });
    }

    private void copyCoordinator(Fixture fixture) throws IOException {
        for (String name : List.of("coordinator", "backups")) {
            Path folder = fixture.resolve("data/" + name);
            if (Files.exists(folder)) {
                Folders.copy(folder, data().resolve(name));
            }
        }
    }

    /** The coordinator's {@code --data} folder, where {@link TestPool} expects it. */
    private Path data() {
        return scratch.resolve("coordinator");
    }

    /** Runs a coordinator in this JVM, and passes its gateway's address to {@code test}. */
    private void withCoordinator(Consumer<String> test) throws IOException {
        withLog((address, _) -> test.accept(address));
    }

    private void withLog(BiConsumer<String, ReplicatedLog> test) throws IOException {
        CoordinatorOptions options =
                CoordinatorOptions.single("alpha", data().resolve("coordinator"));
        try (ManualTime time = new ManualTime(LATER, TestDefaults.TIMEOUT_FACTOR).resume();
                Coordinator coordinator = Coordinator.start(options, time);
                Gateway gateway =
                        Gateway.start(
                                coordinator,
                                GatewayOptions.defaults().withAddress("127.0.0.1", 0))) {
            String address = "127.0.0.1:" + gateway.port();
            coordinator.announce(address);
            test.accept(address, (ReplicatedLog) coordinator.pool());
        }
    }

    private void assertStateAfterDeadline(Fixture fixture, String address) {
        await().untilAsserted(() ->
                assertThat(runAsOperator(address, "vote", "show", fixture.proposal()))
                        .contains(fixture.result()));
        String policy = runAsOperator(address, "policy");
        fixture.voted()
                .forEach((name, value) -> assertThat(policy.lines()).contains(name + "=" + value));
        assertStateIsIntact(fixture, address);
    }

    /** Asserts what holds both before and after the proposal's deadline. */
    private void assertStateIsIntact(Fixture fixture, String address) {
        assertRows(runAsOperator(address, "coordinator", "status"), List.of("alpha leads"));
        assertRows(runAsOperator(address, "vote"), List.of(fixture.proposal() + " asha"));
        String policy = runAsOperator(address, "policy");
        assertThat(policy.lines())
                .contains("pool.cache_on_disk=off", "ledger.cached_prompt_percent=100");
        fixture.policy()
                .forEach((name, value) -> {
                    if (!fixture.voted().containsKey(name)) {
                        assertThat(policy.lines()).contains(name + "=" + value);
                    }
                });
        String keys = runAsOperator(address, "keys", "list");
        assertRows(keys, fixture.keyRows());
        assertThat(keys).doesNotContain("revoked");
        String ledger = runAsOperator(address, "ledger");
        assertRows(ledger, fixture.ledgerRows());
        assertThat(ledger).containsPattern("(?m)^asha .* w-one$").contains("together are zero");
        assertThat(runAsOperator(address, "models")).contains(MODEL_NAME);
    }

    private static void assertRows(String table, List<String> rows) {
        List<String> lines =
                table.lines().map(line -> line.strip().replaceAll("\\s+", " ") + " ").toList();
        for (String row : rows) {
            assertThat(lines).as(row).anyMatch(line -> line.startsWith(row + " "));
        }
    }

    /** Runs a command with the operator key of the coordinator's data folder. */
    private String runAsOperator(String address, String... command) {
        return run(Map.of("SAHKAR_COORDINATOR", address), command);
    }

    private String run(Map<String, String> settings, String... command) {
        Map<String, String> environment = new HashMap<>(settings);
        environment.put("HOME", scratch.toString());
        environment.put("SAHKAR_DATA", data().toString());
        InProcessCli.Run run = InProcessCli.run(environment, command);
        assertThat(run.exitCode()).as(run.err() + run.out()).isZero();
        return run.out();
    }

    private static PoolState readBackup(Fixture fixture, String path) throws IOException {
        return PoolBackup.read(Files.readAllBytes(fixture.resolve(path)));
    }

    private static void assertCompletes(TestPool pool, String key) {
        try (InferenceClient member =
                InferenceClient.builder().addresses(List.of(pool.address())).key(key).build()) {
            String text =
                    member.complete(Questions.brief(pool.model(), "What is a worker?")).text();
            assertThat(text).containsIgnoringCase("worker");
        }
    }

    private static void assembleShard(Path shard) throws IOException {
        byte[] model = Files.readAllBytes(Distribution.bundledModel());
        Path head = shard.resolveSibling(shard.getFileName() + ".head");
        try (OutputStream out = Files.newOutputStream(shard)) {
            Files.copy(head, out);
            for (Span span : WEIGHTS) {
                out.write(model, span.from(), span.to() - span.from());
            }
        }
        Files.delete(head);
    }
}
