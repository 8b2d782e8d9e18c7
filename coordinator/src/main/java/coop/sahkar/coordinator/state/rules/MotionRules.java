package coop.sahkar.coordinator.state.rules;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import java.time.Duration;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;

/**
 * Carries out adopted proposals; a pure part of {@link Transition}. A refusal leaves the state
 * unchanged.
 */
final class MotionRules {
    /** The limit on adopted models that are not published yet. */
    static final int MAX_APPROVED_MODELS = 32;

    private MotionRules() {}

    static RuleResult carryOut(PoolState state, Proposal proposal, long atMillis) {
        Actor actor = Actor.proposal(proposal.id(), atMillis);
        String subject = proposal.motion().subject();
        return switch (proposal.motion().kind()) {
            case POLICY ->
                    changePolicy(
                            state,
                            proposal.changes().stream()
                                    .map(change -> new Setting(change.name(), change.value()))
                                    .toList(),
                            actor);
            case PUBLISH -> publish(state, subject, actor);
            case REPLACE -> replace(state, subject, actor);
            case WITHDRAW -> withdraw(state, subject, actor);
            case ADMIT -> ElectorateRules.admit(state, List.of(subject.split(",", -1)), actor);
            case EXPEL ->
                    forAccount(
                            state,
                            subject,
                            actor,
                            account -> ElectorateRules.expel(state, account, actor));
            case APPOINT ->
                    forAccount(
                            state,
                            subject,
                            actor,
                            account -> ElectorateRules.appoint(state, account));
            case RECALL -> recall(state, subject, actor);
            case OVERTURN -> OverturnRules.overturn(state, subject, actor);
            case APPROVE_KEY -> KeyApprovalRules.approve(state, proposal, atMillis);
        };
    }

    static RuleResult changePolicy(PoolState state, List<Setting> settings, Actor actor) {
        return PolicyRules.apply(state, settings)
                .then(next ->
                        state.governance().hasRecord()
                                ? new ActionRecorder(state, next, actor)
                                        .record(new ChangePolicy(settings, List.of()))
                                : next);
    }

    /**
     * Approves a model, which a coordinator or publisher then reads; or cancels a model's
     * withdrawal.
     */
    static RuleResult publish(PoolState state, String subject, Actor actor) {
        ModelRecord model = state.models().get(subject);
        if (model != null) {
            return model.withdrawnAtMillis() == 0
                    ? RuleResult.refuse(
                            state, Reason.INVALID, "%s is published already".formatted(subject))
                    : run(state, new ScheduleWithdrawal(subject, actor.atMillis(), 0), actor);
        }
        return approve(state, subject, actor);
    }

    /** A model that has lost its name may get it back. */
    private static RuleResult replace(PoolState state, String subject, Actor actor) {
        return state.modelsNamed(ModelNames.of(subject)).stream()
                        .map(ModelRecord::id)
                        .toList()
                        .equals(List.of(subject))
                ? RuleResult.refuse(
                        state, Reason.INVALID, "%s has its name already".formatted(subject))
                : approve(state, subject, actor);
    }

    private static RuleResult approve(PoolState state, String subject, Actor actor) {
        if (!Motion.isModelReference(subject) && !subject.matches(".+@[0-9a-f]{64}")) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "name the model as hf.co/USER/REPO:Q4_K_M, by its path in a coordinator's --publish-from folder, or by the id that 'sahkar publish' reports");
        }
        SortedMap<String, String> approved = new TreeMap<>(state.governance().approvedModels());
        approved.put(subject, actor.proposalId());
        return approved.size() > MAX_APPROVED_MODELS
                ? RuleResult.refuse(
                        state,
                        Reason.FULL,
                        "%s adopted models are not published yet; publish or withdraw some first"
                                .formatted(MAX_APPROVED_MODELS))
                : RuleResult.accept(
                        StateChange.withGovernance(
                                state, state.governance().withApprovedModels(approved)));
    }

    /** Drops a model's approval, and withdraws it with the policy's notice if it is published. */
    static RuleResult withdraw(PoolState state, String subject, Actor actor) {
        SortedMap<String, String> approved = new TreeMap<>(state.governance().approvedModels());
        boolean wasApproved = approved.remove(subject) != null;
        PoolState next =
                StateChange.withGovernance(state, state.governance().withApprovedModels(approved));
        // Older coordinators drop only the approval, even of a published model.
        ModelRecord model = state.models().get(subject);
        boolean withdraws =
                state.cluster().hasMemberRights()
                        && model != null
                        && model.withdrawnAtMillis() == 0;
        if (wasApproved && !withdraws) {
            return RuleResult.accept(next);
        }
        long noticeMillis = Duration.ofSeconds(state.policy().withdrawalNoticeSeconds()).toMillis();
        return run(
                next,
                new ScheduleWithdrawal(subject, actor.atMillis(), actor.atMillis() + noticeMillis),
                actor);
    }

    static RuleResult recall(PoolState state, String name, Actor actor) {
        return forAccount(state, name, actor, account -> ElectorateRules.recall(state, account));
    }

    /** Applies and records a command with the members' authority. */
    static RuleResult run(PoolState state, Command command, Actor actor) {
        return Transition.dispatch(state, command, 0)
                .then(next -> new ActionRecorder(state, next, actor).record(command));
    }

    private static RuleResult forAccount(
            PoolState state, String name, Actor actor, Function<Account, RuleResult> rule) {
        return state.accounts()
                .findByName(name)
                .map(rule)
                .orElseGet(() -> ElectorateRules.unknownAccount(state, name))
                .then(next -> new ActionRecorder(state, next, actor).operators(next));
    }
}
