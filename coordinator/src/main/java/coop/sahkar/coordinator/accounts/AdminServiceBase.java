package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.PolicySettings;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Base class of the services that propose a caller's request to the replicated log. The gateway's
 * access table has already checked the caller's role; the services check what depends on the
 * arguments.
 */
public abstract sealed class AdminServiceBase
        permits AccountService,
                AssemblyService,
                InvitationService,
                MachineService,
                MemberService,
                ModelSettingsService,
                ModerationService,
                PeopleService,
                ProfileService,
                SignupService {
    private static final int ID_BYTES = 8;

    final ReplicatedLog log;
    final RandomGenerator random;
    final LongSupplier unixMillis;

    AdminServiceBase(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        this.log = log;
        this.random = random;
        this.unixMillis = unixMillis;
    }

    /** Blocks until the command is applied; throws if the state machine refuses it. */
    final void propose(Command command) {
        throwIfRefused(log.propose(command));
    }

    static void throwIfRefused(Optional<Refusal> refusal) {
        if (refusal.isPresent()) {
            throw new AccountService.RefusedException(
                    refusal.get().reason() == Refusal.Reason.STALE
                            ? AccountService.Reason.CONFLICT
                            : AccountService.Reason.INVALID,
                    refusal.get().message() + ".");
        }
    }

    /** Proposes a command in the caller's name, for the public record. */
    final void act(Caller caller, Command command) {
        propose(caller.actor(unixMillis.getAsLong()).attribute(command, log.state()));
    }

    /**
     * Throws if one of the commands would be refused now, so that a request of several commands
     * does not stop halfway.
     */
    final void rehearse(Caller caller, List<Command> commands) {
        PoolState state = log.latest();
        long now = unixMillis.getAsLong();
        for (int i = 0; i < commands.size(); i++) {
            Command command = caller.actor(now).attribute(commands.get(i), state);
            Outcome outcome =
                    Transition.apply(
                            state, new LoggedCommand(new CommandId(-1, i), command, 0, now));
            throwIfRefused(Optional.ofNullable(outcome.refusal()));
            state = outcome.state();
        }
    }

    /**
     * Refuses an alias of several embedding models or rerankers. This is no rule of the state
     * machine, because logs with such an alias must still replay.
     */
    final void requireValidAlias(String setting, String value) {
        if (!setting.startsWith("aliases.")) {
            return;
        }
        PoolState state = log.state();
        for (ModelTask task : List.of(ModelTask.EMBEDDING, ModelTask.RERANKING)) {
            List<String> names =
                    Arrays.stream(value.split(",", -1))
                            .flatMap(name -> state.modelsNamed(name).stream())
                            .distinct()
                            .filter(model -> ModelTask.of(model.manifest()) == task)
                            .map(model -> model.manifest().name())
                            .toList();
            if (names.size() > 1) {
                throw new AccountService.RefusedException(
                        AccountService.Reason.INVALID,
                        "The %s of %s are not comparable, so one cannot stand in for another; list only one of them in %s."
                                .formatted(
                                        task == ModelTask.EMBEDDING ? "embeddings" : "scores",
                                        String.join(" and ", names),
                                        setting));
            }
        }
    }

    /**
     * Normalizes a change of the policy, and puts the guests' defaults that go with it in front.
     */
    final List<Setting> withDefaults(List<Setting> changes) {
        List<Setting> settings = new ArrayList<>(normalize(changes));
        Map<String, String> values = new LinkedHashMap<>();
        settings.forEach(setting -> values.put(setting.name(), setting.value()));
        settings.addAll(0, toSettings(log.state().settings().defaultsFor(values)));
        return settings;
    }

    static List<Setting> toSettings(Map<String, String> values) {
        return values.entrySet().stream()
                .map(value -> new Setting(value.getKey(), value.getValue()))
                .toList();
    }

    static List<Setting> normalize(List<Setting> changes) {
        return changes.stream()
                .map(item ->
                        new Setting(
                                item.name(), PolicySettings.normalize(item.name(), item.value())))
                .toList();
    }

    /** Returns sixteen random hex digits. */
    final String randomId() {
        byte[] bytes = new byte[ID_BYTES];
        random.nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }
}
