package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.faults.HistoryRecorder.Outcome;
import coop.sahkar.deploy.lab.history.Operation;
import coop.sahkar.deploy.lab.history.RegisterAction;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.CreateKeyReply;
import coop.sahkar.proto.v1.CreateKeyRequest;
import coop.sahkar.proto.v1.KeyMessage;
import coop.sahkar.proto.v1.ListKeysRequest;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.RevokeKeyRequest;
import coop.sahkar.proto.v1.SetPolicyRequest;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A test client of one coordinator. It reads, writes and compare-and-swaps policy settings, moves
 * accounts between tiers, creates, revokes and lists keys, and records each result. Not
 * thread-safe.
 */
final class RegisterClient {
    private static final int MAX_KEYS = 2;
    private static final Pattern MISMATCH = Pattern.compile("is '([^']*)' and not '");

    private final String name;
    private final Registers registers;
    private final HistoryRecorder histories;
    private final Supplier<AccountsBlockingStub> accounts;
    private final Supplier<Map<String, String>> policy;
    private final boolean readOnly;
    private final RandomGenerator random;
    private final Map<String, String> lastValues = new TreeMap<>();
    private final Deque<KeyMessage> keys = new ArrayDeque<>();

    /** The labels of keys whose creation had an unknown outcome. */
    private final Set<String> unconfirmedKeys = new TreeSet<>();

    /**
     * Creates a client.
     *
     * @param name identifies the client and its coordinator in reports
     * @param accounts supplies the coordinator's accounts stub with a fresh deadline
     * @param policy reads the settings from that coordinator
     * @param readOnly whether it never writes; writes block for long on a partitioned coordinator
     */
    RegisterClient(
            String name,
            Registers registers,
            HistoryRecorder histories,
            Supplier<AccountsBlockingStub> accounts,
            Supplier<Map<String, String>> policy,
            boolean readOnly,
            RandomGenerator random) {
        this.name = name;
        this.registers = registers;
        this.histories = histories;
        this.accounts = accounts;
        this.policy = policy;
        this.readOnly = readOnly;
        this.random = random;
    }

    /** Makes one call of a random kind. */
    void callRandom() {
        if (readOnly) {
            read();
            return;
        }
        switch (random.nextInt(10)) {
            case 0, 1, 2 -> read();
            case 3, 4 -> write();
            case 5, 6 -> compareAndSwap();
            case 7 -> list();
            case 8 -> create();
            default -> {
                if (keys.size() < MAX_KEYS) {
                    create();
                } else {
                    revoke();
                }
            }
        }
    }

    private void read() {
        long called = System.nanoTime();
        try {
            Map<String, String> settings = policy.get();
            long returned = System.nanoTime();
            for (String register : registers.settings()) {
                String value = settings.get(register);
                if (value != null) {
                    lastValues.put(register, value);
                    add(register, new RegisterAction.Read(value), called, returned);
                }
            }
            histories.count(Outcome.ACKNOWLEDGED);
        } catch (StatusRuntimeException e) {
            histories.count(Outcome.REFUSED);
        }
    }

    private void write() {
        String register = registers.randomSetting(random);
        String value = registers.freshValue(register);
        SetPolicyRequest request =
                SetPolicyRequest.newBuilder().addSettings(setting(register, value)).build();
        long called = System.nanoTime();
        mutate(
                () -> accounts.get().setPolicy(request),
                returned -> add(register, new RegisterAction.Write(value), called, returned),
                RegisterClient::unexpected);
    }

    private void compareAndSwap() {
        String register = registers.randomSetting(random);
        String expected = lastValues.getOrDefault(register, "");
        String value = registers.freshValue(register);
        SetPolicyRequest request =
                SetPolicyRequest.newBuilder()
                        .addSettings(setting(register, value))
                        .addExpected(setting(register, expected))
                        .build();
        long called = System.nanoTime();
        mutate(
                () -> accounts.get().setPolicy(request),
                returned ->
                        add(register, new RegisterAction.Swap(expected, value), called, returned),
                status -> {
                    Matcher mismatch = MISMATCH.matcher(String.valueOf(status.getDescription()));
                    if (!mismatch.find()) {
                        unexpected(status);
                    }
                    lastValues.put(register, mismatch.group(1));
                    add(
                            register,
                            new RegisterAction.Read(mismatch.group(1)),
                            called,
                            System.nanoTime());
                });
    }

    private void create() {
        String account = registers.randomAccount(random);
        String tier = registers.randomTier(random);
        String label = registers.newKey(histories);
        CreateKeyRequest request =
                CreateKeyRequest.newBuilder()
                        .setAccount(account)
                        .setTier(tier)
                        .setLabel(label)
                        .build();
        long called = System.nanoTime();
        mutate(
                        () -> accounts.get().createKey(request),
                        returned -> {
                            add(
                                    Registers.tierRegister(account),
                                    new RegisterAction.Write(tier),
                                    called,
                                    returned);
                            if (returned == Operation.NEVER) {
                                unconfirmedKeys.add(label);
                            }
                            add(
                                    Registers.keyRegister(label),
                                    new RegisterAction.Swap(Registers.ABSENT, Registers.ACTIVE),
                                    called,
                                    returned);
                        },
                        // Too many keys, but the tier may already have changed.
                        _ ->
                                add(
                                        Registers.tierRegister(account),
                                        new RegisterAction.Write(tier),
                                        called,
                                        Operation.NEVER))
                .map(CreateKeyReply::getKey)
                .ifPresent(keys::add);
    }

    private void revoke() {
        KeyMessage key = keys.remove();
        RevokeKeyRequest request = RevokeKeyRequest.newBuilder().setKeyId(key.getId()).build();
        long called = System.nanoTime();
        mutate(
                () -> accounts.get().revokeKey(request),
                returned ->
                        add(
                                Registers.keyRegister(key.getLabel()),
                                new RegisterAction.Write(Registers.ABSENT),
                                called,
                                returned),
                RegisterClient::unexpected);
    }

    private void list() {
        List<String> recent = registers.recentKeys();
        long called = System.nanoTime();
        try {
            List<KeyMessage> listed =
                    accounts.get().listKeys(ListKeysRequest.getDefaultInstance()).getKeysList();
            long returned = System.nanoTime();
            Map<String, String> tiers = new TreeMap<>();
            Set<String> active = new TreeSet<>();
            for (KeyMessage key : listed) {
                tiers.put(key.getAccount(), key.getTier());
                if (key.getRevokedAtMillis() == 0) {
                    active.add(key.getLabel());
                    if (unconfirmedKeys.remove(key.getLabel())) {
                        keys.add(key);
                    }
                }
            }
            tiers.forEach((account, tier) ->
                    add(
                            Registers.tierRegister(account),
                            new RegisterAction.Read(tier),
                            called,
                            returned));
            for (String label : recent) {
                String value = active.contains(label) ? Registers.ACTIVE : Registers.ABSENT;
                add(Registers.keyRegister(label), new RegisterAction.Read(value), called, returned);
            }
            histories.count(Outcome.ACKNOWLEDGED);
        } catch (StatusRuntimeException e) {
            histories.count(Outcome.REFUSED);
        }
    }

    /**
     * Makes a mutating call and records its outcome.
     *
     * @param onReturn receives the response time, or {@link Operation#NEVER} if the call may still
     *     take effect
     * @param onRefused receives the status if the call had no effect
     */
    private <T> Optional<T> mutate(
            Supplier<T> call, LongConsumer onReturn, Consumer<Status> onRefused) {
        try {
            T reply = call.get();
            onReturn.accept(System.nanoTime());
            histories.count(Outcome.ACKNOWLEDGED);
            return Optional.of(reply);
        } catch (StatusRuntimeException e) {
            Status.Code code = e.getStatus().getCode();
            if (code == Status.Code.UNAVAILABLE
                    || code == Status.Code.DEADLINE_EXCEEDED
                    || code == Status.Code.CANCELLED) {
                onReturn.accept(Operation.NEVER);
                histories.count(Outcome.UNKNOWN);
            } else {
                onRefused.accept(e.getStatus());
                histories.count(Outcome.REFUSED);
            }
            return Optional.empty();
        }
    }

    private static void unexpected(Status status) {
        throw new BenchException("Unexpected error from a coordinator: %s".formatted(status));
    }

    private void add(String register, RegisterAction action, long called, long returned) {
        histories.add(register, new Operation(name, action, called, returned));
    }

    private static PolicySetting setting(String register, String value) {
        return PolicySetting.newBuilder().setName(register).setValue(value).build();
    }
}
