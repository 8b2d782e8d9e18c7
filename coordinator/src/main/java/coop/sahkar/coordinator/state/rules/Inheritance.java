package coop.sahkar.coordinator.state.rules;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Keeps a replacement from losing the settings that refer to its predecessor. The leader applies
 * these rules before it proposes, so that log entries mean the same to every release. Pure.
 */
public final class Inheritance {
    private Inheritance() {}

    /** Returns why a model cannot take over a setting of the previous one, with the next step. */
    public static Optional<String> check(
            PoolState state, ModelRecord previous, ModelManifest next) {
        return contextProblem(previous, next)
                .or(() -> draftProblem(state, previous, next))
                .or(() -> aliasProblem(state, previous));
    }

    private static Optional<String> contextProblem(ModelRecord previous, ModelManifest next) {
        return previous.contextTokens() <= next.contextLength()
                ? Optional.empty()
                : Optional.of(
                        "%1$s is set to a context of %2$d tokens, and its replacement supports %3$d; accept that with 'sahkar models context %1$s %3$d', and publish again"
                                .formatted(
                                        next.name(),
                                        previous.contextTokens(),
                                        next.contextLength()));
    }

    private static Optional<String> draftProblem(
            PoolState state, ModelRecord previous, ModelManifest next) {
        for (ModelRecord target : state.models().values()) {
            ModelRecord draft = state.models().get(target.draftModelId());
            if (draft == null || !target.phase().hasName()) {
                continue;
            }
            boolean isTarget = target.id().equals(previous.id());
            boolean isDraft = draft.id().equals(previous.id());
            Optional<String> problem =
                    isTarget || isDraft
                            ? DraftModelRules.validate(
                                    state,
                                    isTarget ? next : target.manifest(),
                                    isDraft ? next : draft.manifest())
                            : Optional.empty();
            if (problem.isPresent()) {
                return Optional.of(
                        "%2$s could no longer be the draft model of %1$s (%3$s); drop it with 'sahkar models draft %1$s --none', and publish again"
                                .formatted(
                                        target.manifest().name(),
                                        draft.manifest().name(),
                                        problem.get()));
            }
        }
        return Optional.empty();
    }

    /** An alias follows a name by itself, but an id stops working when its model is withdrawn. */
    private static Optional<String> aliasProblem(PoolState state, ModelRecord previous) {
        String name = previous.manifest().name();
        Predicate<String> isItsId =
                entry ->
                        !ModelNames.stripLatestTag(entry).equalsIgnoreCase(name)
                                && state.modelsNamed(entry).stream()
                                        .anyMatch(model -> model.id().equals(previous.id()));
        return state.accounts().access().models().aliases().entrySet().stream()
                .filter(alias -> alias.getValue().stream().anyMatch(isItsId))
                .findFirst()
                .map(alias ->
                        "the alias %1$s lists the current version of %2$s by its id; use the name with 'sahkar policy set aliases.%1$s=%3$s', and publish again"
                                .formatted(
                                        alias.getKey(),
                                        name,
                                        alias.getValue().stream()
                                                .map(entry -> isItsId.test(entry) ? name : entry)
                                                .collect(Collectors.joining(","))));
    }

    /**
     * Returns the commands that give a replacement its predecessor's draft model, and its targets.
     */
    public static List<SetDraftModel> draftChanges(PoolState state, ModelRecord model) {
        ModelRecord previous = state.predecessor(model).orElse(null);
        List<SetDraftModel> changes = new ArrayList<>();
        if (previous == null) {
            return changes;
        }
        if (model.draftModelId().isEmpty() && !previous.draftModelId().isEmpty()) {
            changes.add(new SetDraftModel(model.id(), previous.draftModelId()));
        }
        state.models().values().stream()
                .filter(target -> target.draftModelId().equals(previous.id()))
                .forEach(target -> changes.add(new SetDraftModel(target.id(), model.id())));
        return changes;
    }
}
