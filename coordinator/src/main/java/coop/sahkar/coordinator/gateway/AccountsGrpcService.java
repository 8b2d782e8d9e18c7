package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.limits.UsageSnapshot;
import coop.sahkar.coordinator.state.Command.Setting;
import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.AccountUsage;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.CreateKeyReply;
import coop.sahkar.proto.v1.CreateKeyRequest;
import coop.sahkar.proto.v1.ExcludeWorkerReply;
import coop.sahkar.proto.v1.ExcludeWorkerRequest;
import coop.sahkar.proto.v1.ForgetWorkerReply;
import coop.sahkar.proto.v1.ForgetWorkerRequest;
import coop.sahkar.proto.v1.GetPolicyRequest;
import coop.sahkar.proto.v1.GiveNoticeReply;
import coop.sahkar.proto.v1.GiveNoticeRequest;
import coop.sahkar.proto.v1.KeyMessage;
import coop.sahkar.proto.v1.ListKeysReply;
import coop.sahkar.proto.v1.ListKeysRequest;
import coop.sahkar.proto.v1.ListProposalsReply;
import coop.sahkar.proto.v1.ListProposalsRequest;
import coop.sahkar.proto.v1.PolicyReply;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ProposalMessage;
import coop.sahkar.proto.v1.ProposeRequest;
import coop.sahkar.proto.v1.RevokeKeyReply;
import coop.sahkar.proto.v1.RevokeKeyRequest;
import coop.sahkar.proto.v1.SetDraftModelReply;
import coop.sahkar.proto.v1.SetDraftModelRequest;
import coop.sahkar.proto.v1.SetPolicyRequest;
import coop.sahkar.proto.v1.UsageReply;
import coop.sahkar.proto.v1.UsageRequest;
import coop.sahkar.proto.v1.VoteRequest;
import coop.sahkar.proto.v1.WorkerStatus;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Supplier;

/** Accounts over gRPC, for the command line. */
final class AccountsGrpcService extends AccountsGrpc.AccountsImplBase {
    /** Settings that are changed at once. */
    private static final int MAX_SETTINGS = 256;

    private final AccessControl gate;
    private final Supplier<PoolStatus> pool;

    /**
     * @param pool how it fares now
     */
    AccountsGrpcService(AccessControl gate, Supplier<PoolStatus> pool) {
        this.gate = gate;
        this.pool = pool;
    }

    @Override
    public void createKey(CreateKeyRequest r, StreamObserver<CreateKeyReply> out) {
        answer(
                out,
                caller -> {
                    AccountService.CreatedKey made =
                            gate.desk()
                                    .create(
                                            caller,
                                            r.getAccount(),
                                            r.getRole(),
                                            r.getTier(),
                                            r.getLabel());
                    return CreateKeyReply.newBuilder()
                            .setSecret(made.secret())
                            .setKey(key(made.listed()))
                            .build();
                });
    }

    @Override
    public void listKeys(ListKeysRequest request, StreamObserver<ListKeysReply> out) {
        answer(
                out,
                caller ->
                        ListKeysReply.newBuilder()
                                .addAllKeys(
                                        gate.desk().keys(caller).stream()
                                                .map(AccountsGrpcService::key)
                                                .toList())
                                .build());
    }

    @Override
    public void revokeKey(RevokeKeyRequest request, StreamObserver<RevokeKeyReply> out) {
        answer(
                out,
                caller ->
                        RevokeKeyReply.newBuilder()
                                .setKey(key(gate.desk().revoke(caller, request.getKeyId())))
                                .build());
    }

    @Override
    public void usage(UsageRequest request, StreamObserver<UsageReply> out) {
        answer(
                out,
                caller ->
                        gate.used()
                                .get()
                                .map(used -> usage(caller, used))
                                .orElse(UsageReply.getDefaultInstance()));
    }

    private UsageReply usage(Caller caller, List<UsageSnapshot> all) {
        UsageReply.Builder reply = UsageReply.newBuilder().setLeads(true);
        all.stream()
                .filter(used -> caller.operator() || used.account().equals(caller.account()))
                .forEach(used ->
                        reply.addAccounts(
                                AccountUsage.newBuilder()
                                        .setAccount(gate.desk().nameOf(used.account()))
                                        .setTier(gate.desk().tierOf(used.account()))
                                        .setRequestsThisMinute(used.requestsThisMinute())
                                        .setTokensThisMinute(used.tokensThisMinute())
                                        .setTokensToday(used.tokensToday())
                                        .setSessions(used.sessions())));
        return reply.build();
    }

    @Override
    public void setPolicy(SetPolicyRequest request, StreamObserver<PolicyReply> out) {
        answer(
                out,
                caller -> {
                    if (request.getSettingsCount() > MAX_SETTINGS
                            || request.getExpectedCount() > MAX_SETTINGS) {
                        throw new IllegalArgumentException(
                                "At most %d settings are changed at once.".formatted(MAX_SETTINGS));
                    }
                    return policy(
                            gate.desk()
                                    .change(
                                            caller,
                                            settings(request.getSettingsList()),
                                            settings(request.getExpectedList())));
                });
    }

    private static List<Setting> settings(List<PolicySetting> wire) {
        return wire.stream().map(s -> new Setting(s.getName(), s.getValue())).toList();
    }

    @Override
    public void getPolicy(GetPolicyRequest request, StreamObserver<PolicyReply> out) {
        PolicySettings latest;
        try {
            latest = gate.desk().latestPolicy();
        } catch (LogUnavailableException away) {
            fail(out, Status.UNAVAILABLE, String.valueOf(away.getMessage()));
            return;
        }
        out.onNext(policy(latest));
        out.onCompleted();
    }

    @Override
    public void giveNotice(GiveNoticeRequest r, StreamObserver<GiveNoticeReply> out) {
        OptionalLong in =
                r.hasInMillis()
                        ? OptionalLong.of(r.getInMillis() < 0 ? Long.MAX_VALUE : r.getInMillis())
                        : OptionalLong.empty();
        answer(
                out,
                caller -> {
                    ModelRecord model =
                            r.getStays()
                                    ? gate.desk().takeNoticeBack(caller, r.getModel())
                                    : gate.desk().giveNotice(caller, r.getModel(), in);
                    return GiveNoticeReply.newBuilder()
                            .setModelId(model.id())
                            .setGoneAtMillis(model.goneAtMillis())
                            .build();
                });
    }

    @Override
    public void setDraftModel(SetDraftModelRequest r, StreamObserver<SetDraftModelReply> out) {
        answer(
                out,
                caller -> {
                    ModelRecord model =
                            gate.desk().setDraftModel(caller, r.getModel(), r.getDraftModel());
                    return SetDraftModelReply.newBuilder()
                            .setModelId(model.id())
                            .setDraftModelId(model.draftModelId())
                            .build();
                });
    }

    @Override
    public void excludeWorker(ExcludeWorkerRequest r, StreamObserver<ExcludeWorkerReply> out) {
        answer(
                out,
                caller -> {
                    if (r.getReadmit()) {
                        gate.desk().assembly().readmit(caller, r.getWorkerId());
                    } else {
                        gate.desk().assembly().exclude(caller, r.getWorkerId(), r.getReason());
                    }
                    return ExcludeWorkerReply.getDefaultInstance();
                });
    }

    @Override
    public void forgetWorker(ForgetWorkerRequest r, StreamObserver<ForgetWorkerReply> out) {
        answer(
                out,
                caller -> {
                    boolean here = present(pool.get(), r.getWorkerId());
                    gate.desk().assembly().forget(caller, r.getWorkerId(), here);
                    return ForgetWorkerReply.getDefaultInstance();
                });
    }

    /** Whether a worker is here now. */
    static boolean present(PoolStatus pool, String workerId) {
        return pool.getWorkersList().stream()
                .filter(WorkerStatus::getPresent)
                .anyMatch(worker -> worker.getHello().getWorkerId().equals(workerId));
    }

    @Override
    public void listProposals(
            ListProposalsRequest request, StreamObserver<ListProposalsReply> out) {
        AccountService desk = gate.desk();
        out.onNext(
                ListProposalsReply.newBuilder()
                        .addAllProposals(
                                desk.assembly().proposals().stream()
                                        .map(proposal -> ProposalMessages.message(desk, proposal))
                                        .toList())
                        .build());
        out.onCompleted();
    }

    @Override
    public void propose(ProposeRequest r, StreamObserver<ProposalMessage> out) {
        List<Change> changes =
                r.getChangesList().stream()
                        .map(setting -> new Change(setting.getName(), setting.getValue()))
                        .toList();
        answer(
                out,
                caller ->
                        ProposalMessages.message(
                                gate.desk(),
                                gate.desk().assembly().propose(caller, r.getWhy(), changes)));
    }

    @Override
    public void vote(VoteRequest r, StreamObserver<ProposalMessage> out) {
        answer(
                out,
                caller ->
                        ProposalMessages.message(
                                gate.desk(),
                                gate.desk()
                                        .assembly()
                                        .vote(caller, r.getProposalId(), r.getInFavour())));
    }

    private static PolicyReply policy(PolicySettings settings) {
        PolicyReply.Builder reply = PolicyReply.newBuilder();
        settings.all()
                .forEach((name, value) ->
                        reply.addSettings(
                                PolicySetting.newBuilder().setName(name).setValue(value)));
        return reply.build();
    }

    private static KeyMessage key(AccountService.KeyListing listed) {
        return KeyMessage.newBuilder()
                .setId(listed.key().id())
                .setAccount(listed.account().name())
                .setRole(listed.key().roleFor(listed.account()).word())
                .setTier(listed.account().tier())
                .setLabel(listed.key().label())
                .setCreatedAtMillis(listed.key().createdAtMillis())
                .setRevokedAtMillis(listed.key().revokedAtMillis())
                .build();
    }

    private <T> void answer(StreamObserver<T> out, Function<Caller, T> work) {
        switch (Callers.identify(gate.doorkeeper(), ServiceRequestContext.current())) {
            case ApiKeyAuthenticator.Result.Refused(Problem problem) ->
                    fail(
                            out,
                            problem.kind() == Problem.Kind.UNAUTHORIZED
                                    ? Status.UNAUTHENTICATED
                                    : Status.UNAVAILABLE,
                            problem.message());
            case ApiKeyAuthenticator.Result.Accepted(Caller caller) -> answer(out, caller, work);
        }
    }

    private static <T> void answer(StreamObserver<T> out, Caller caller, Function<Caller, T> work) {
        try {
            out.onNext(work.apply(caller));
            out.onCompleted();
        } catch (AccountService.RefusedException refused) {
            Status status =
                    switch (refused.why()) {
                        case FORBIDDEN -> Status.PERMISSION_DENIED;
                        case WRONG -> Status.INVALID_ARGUMENT;
                        case OVERTAKEN -> Status.ABORTED;
                    };
            fail(out, status, String.valueOf(refused.getMessage()));
        } catch (IllegalArgumentException wrong) {
            fail(out, Status.INVALID_ARGUMENT, String.valueOf(wrong.getMessage()));
        } catch (LogUnavailableException away) {
            fail(out, Status.UNAVAILABLE, String.valueOf(away.getMessage()));
        }
    }

    private static void fail(StreamObserver<?> out, Status status, String sentence) {
        out.onError(status.withDescription(sentence).asRuntimeException());
    }
}
