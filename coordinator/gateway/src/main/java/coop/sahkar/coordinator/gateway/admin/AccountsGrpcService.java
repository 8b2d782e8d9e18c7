package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.AttemptLimiter;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.ModelSettingsService;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.limits.UsageSnapshot;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.proto.v1.AccountUsage;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.ChangeDefaultsReply;
import coop.sahkar.proto.v1.ChangeDefaultsRequest;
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
import coop.sahkar.proto.v1.SetContextLengthReply;
import coop.sahkar.proto.v1.SetContextLengthRequest;
import coop.sahkar.proto.v1.SetDraftModelReply;
import coop.sahkar.proto.v1.SetDraftModelRequest;
import coop.sahkar.proto.v1.SetPinnedReply;
import coop.sahkar.proto.v1.SetPinnedRequest;
import coop.sahkar.proto.v1.SetPolicyRequest;
import coop.sahkar.proto.v1.UsageReply;
import coop.sahkar.proto.v1.UsageRequest;
import coop.sahkar.proto.v1.VoteRequest;
import coop.sahkar.proto.v1.WorkerStatus;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Supplier;

/** The gRPC service for account and pool administration, used by the command line. */
public final class AccountsGrpcService extends AccountsGrpc.AccountsImplBase {
    /** The maximum number of settings in one request. */
    private static final int MAX_SETTINGS = 256;

    private final AccessControl accessControl;
    private final Supplier<PoolStatus> poolStatus;

    /**
     * Creates the service.
     *
     * @param poolStatus supplies the current pool status
     */
    public AccountsGrpcService(AccessControl accessControl, Supplier<PoolStatus> poolStatus) {
        this.accessControl = accessControl;
        this.poolStatus = poolStatus;
    }

    @Override
    public void createKey(CreateKeyRequest r, StreamObserver<CreateKeyReply> out) {
        respond(
                out,
                caller -> {
                    AccountService.CreatedKey created =
                            accessControl
                                    .accounts()
                                    .createKey(
                                            caller,
                                            r.getAccount(),
                                            r.getRole(),
                                            r.getTier(),
                                            r.getLabel(),
                                            Optional.<List<String>>of(r.getServedByList())
                                                    .filter(names -> !names.isEmpty()));
                    return CreateKeyReply.newBuilder()
                            .setSecret(created.secret())
                            .setKey(key(created.listing()))
                            .build();
                });
    }

    @Override
    public void listKeys(ListKeysRequest request, StreamObserver<ListKeysReply> out) {
        respond(
                out,
                caller ->
                        ListKeysReply.newBuilder()
                                .addAllKeys(
                                        accessControl.accounts().listKeys(caller).stream()
                                                .map(AccountsGrpcService::key)
                                                .toList())
                                .build());
    }

    @Override
    public void revokeKey(RevokeKeyRequest request, StreamObserver<RevokeKeyReply> out) {
        respond(
                out,
                caller ->
                        RevokeKeyReply.newBuilder()
                                .setKey(
                                        key(
                                                accessControl
                                                        .accounts()
                                                        .revoke(caller, request.getKeyId())))
                                .build());
    }

    @Override
    public void usage(UsageRequest request, StreamObserver<UsageReply> out) {
        respond(
                out,
                caller ->
                        accessControl
                                .usage()
                                .get()
                                .map(used -> usage(caller, used))
                                .orElse(UsageReply.getDefaultInstance()));
    }

    private UsageReply usage(Caller caller, List<UsageSnapshot> all) {
        UsageReply.Builder reply = UsageReply.newBuilder().setLeads(true);
        all.stream()
                .filter(used -> caller.isOperator() || used.account().equals(caller.account()))
                .forEach(used ->
                        reply.addAccounts(
                                AccountUsage.newBuilder()
                                        .setAccount(accessControl.accounts().nameOf(used.account()))
                                        .setTier(accessControl.accounts().tierOf(used.account()))
                                        .setRequestsThisMinute(used.requestsThisMinute())
                                        .setTokensThisMinute(used.tokensThisMinute())
                                        .setTokensToday(used.tokensToday())
                                        .setSessions(used.sessions())));
        return reply.build();
    }

    @Override
    public void setPolicy(SetPolicyRequest request, StreamObserver<PolicyReply> out) {
        respond(
                out,
                caller -> {
                    if (request.getSettingsCount() > MAX_SETTINGS
                            || request.getExpectedCount() > MAX_SETTINGS) {
                        throw new IllegalArgumentException(
                                "At most %d settings can be changed at once."
                                        .formatted(MAX_SETTINGS));
                    }
                    return policy(
                            accessControl
                                    .accounts()
                                    .changePolicy(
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
            latest = accessControl.accounts().latestPolicy();
        } catch (LogUnavailableException unavailable) {
            fail(out, Status.UNAVAILABLE, String.valueOf(unavailable.getMessage()));
            return;
        }
        out.onNext(policy(latest));
        out.onCompleted();
    }

    @Override
    public void giveNotice(GiveNoticeRequest r, StreamObserver<GiveNoticeReply> out) {
        OptionalLong delayMillis =
                r.hasInMillis()
                        ? OptionalLong.of(r.getInMillis() < 0 ? Long.MAX_VALUE : r.getInMillis())
                        : OptionalLong.empty();
        respond(
                out,
                caller -> {
                    ModelRecord model =
                            r.getStays()
                                    ? accessControl
                                            .accounts()
                                            .models()
                                            .cancelWithdrawal(caller, r.getModel())
                                    : accessControl
                                            .accounts()
                                            .models()
                                            .scheduleWithdrawal(caller, r.getModel(), delayMillis);
                    return GiveNoticeReply.newBuilder()
                            .setModelId(model.id())
                            .setGoneAtMillis(model.withdrawnAtMillis())
                            .build();
                });
    }

    @Override
    public void setDraftModel(SetDraftModelRequest r, StreamObserver<SetDraftModelReply> out) {
        respond(
                out,
                caller -> {
                    ModelSettingsService.Drafted set =
                            accessControl
                                    .accounts()
                                    .models()
                                    .setDraftModel(
                                            caller,
                                            r.getModel(),
                                            r.getDraftModel(),
                                            r.getAutomatic());
                    return SetDraftModelReply.newBuilder()
                            .setModelId(set.modelId())
                            .setDraftModelId(set.draftModelId())
                            .build();
                });
    }

    @Override
    public void setContextLength(
            SetContextLengthRequest r, StreamObserver<SetContextLengthReply> out) {
        respond(
                out,
                caller -> {
                    String modelId =
                            accessControl
                                    .accounts()
                                    .models()
                                    .setContextLength(caller, r.getModel(), r.getTokens());
                    return SetContextLengthReply.newBuilder()
                            .setModelId(modelId)
                            .setTokens(r.getTokens())
                            .build();
                });
    }

    @Override
    public void changeDefaults(ChangeDefaultsRequest r, StreamObserver<ChangeDefaultsReply> out) {
        respond(
                out,
                caller -> {
                    String modelId =
                            accessControl
                                    .accounts()
                                    .models()
                                    .changeDefaults(caller, r.getModel(), r.getChangesMap());
                    return ChangeDefaultsReply.newBuilder().setModelId(modelId).build();
                });
    }

    @Override
    public void setPinned(SetPinnedRequest r, StreamObserver<SetPinnedReply> out) {
        respond(
                out,
                caller ->
                        SetPinnedReply.newBuilder()
                                .setModelId(
                                        accessControl
                                                .accounts()
                                                .models()
                                                .setPinned(caller, r.getModel(), r.getPinned()))
                                .build());
    }

    @Override
    public void excludeWorker(ExcludeWorkerRequest r, StreamObserver<ExcludeWorkerReply> out) {
        respond(
                out,
                caller -> {
                    if (r.getReadmit()) {
                        accessControl.accounts().assembly().readmit(caller, r.getWorkerId());
                    } else {
                        accessControl
                                .accounts()
                                .assembly()
                                .exclude(caller, r.getWorkerId(), r.getReason());
                    }
                    return ExcludeWorkerReply.getDefaultInstance();
                });
    }

    @Override
    public void forgetWorker(ForgetWorkerRequest r, StreamObserver<ForgetWorkerReply> out) {
        respond(
                out,
                caller -> {
                    boolean online = isOnline(poolStatus.get(), r.getWorkerId());
                    accessControl.accounts().assembly().forget(caller, r.getWorkerId(), online);
                    return ForgetWorkerReply.getDefaultInstance();
                });
    }

    static boolean isOnline(PoolStatus poolStatus, String workerId) {
        return poolStatus.getWorkersList().stream()
                .filter(WorkerStatus::getPresent)
                .anyMatch(worker -> worker.getHello().getWorkerId().equals(workerId));
    }

    @Override
    public void listProposals(
            ListProposalsRequest request, StreamObserver<ListProposalsReply> out) {
        AccountService accounts = accessControl.accounts();
        out.onNext(
                ListProposalsReply.newBuilder()
                        .addAllProposals(
                                accounts.assembly().proposals().stream()
                                        .map(proposal ->
                                                ProposalMessages.toMessage(accounts, proposal))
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
        respond(
                out,
                caller ->
                        ProposalMessages.toMessage(
                                accessControl.accounts(),
                                accessControl
                                        .accounts()
                                        .assembly()
                                        .propose(
                                                caller,
                                                r.getWhy(),
                                                new Motion(
                                                        r.getKind().isEmpty()
                                                                ? Motion.Kind.POLICY
                                                                : Motion.Kind.fromLabel(
                                                                        r.getKind()),
                                                        r.getSubject()),
                                                changes)));
    }

    @Override
    public void vote(VoteRequest r, StreamObserver<ProposalMessage> out) {
        respond(
                out,
                caller ->
                        ProposalMessages.toMessage(
                                accessControl.accounts(),
                                accessControl
                                        .accounts()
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

    private static KeyMessage key(AccountService.KeyListing listing) {
        return KeyMessage.newBuilder()
                .setId(listing.key().id())
                .setAccount(listing.account().name())
                .setRole(listing.key().roleFor(listing.account()).label())
                .setTier(listing.account().tier())
                .setLabel(listing.key().label())
                .setCreatedBy(listing.createdBy())
                .addAllServedBy(listing.key().servedBy())
                .setCreatedAtMillis(listing.key().createdAtMillis())
                .setRevokedAtMillis(listing.key().revokedAtMillis())
                .build();
    }

    private static <T> void respond(StreamObserver<T> out, Function<Caller, T> handler) {
        try {
            out.onNext(handler.apply(Callers.of(ServiceRequestContext.current())));
            out.onCompleted();
        } catch (AccountService.RefusedException refused) {
            Status status =
                    switch (refused.reason()) {
                        case FORBIDDEN -> Status.PERMISSION_DENIED;
                        case INVALID -> Status.INVALID_ARGUMENT;
                        case CONFLICT -> Status.ABORTED;
                    };
            fail(out, status, String.valueOf(refused.getMessage()));
        } catch (AttemptLimiter.LimitedException limited) {
            fail(out, Status.RESOURCE_EXHAUSTED, String.valueOf(limited.getMessage()));
        } catch (IllegalArgumentException invalid) {
            fail(out, Status.INVALID_ARGUMENT, String.valueOf(invalid.getMessage()));
        } catch (LogUnavailableException unavailable) {
            fail(out, Status.UNAVAILABLE, String.valueOf(unavailable.getMessage()));
        }
    }

    private static void fail(StreamObserver<?> out, Status status, String message) {
        out.onError(status.withDescription(message).asRuntimeException());
    }
}
