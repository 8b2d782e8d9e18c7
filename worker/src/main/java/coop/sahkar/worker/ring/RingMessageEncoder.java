package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.CloseSession;
import coop.sahkar.proto.v1.Frame;
import coop.sahkar.proto.v1.Frames;
import coop.sahkar.proto.v1.NeedFrom;
import coop.sahkar.proto.v1.OpenSession;
import coop.sahkar.proto.v1.Probe;
import coop.sahkar.proto.v1.ProbeAnswer;
import coop.sahkar.proto.v1.Progress;
import coop.sahkar.proto.v1.RingMessage;
import coop.sahkar.proto.v1.RowCredit;
import coop.sahkar.proto.v1.SessionFailed;
import coop.sahkar.proto.v1.StageActivity;
import coop.sahkar.proto.v1.StageLeaving;
import coop.sahkar.proto.v1.TailSecrets;
import coop.sahkar.proto.v1.Token;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.Tokens;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.TailSecrets.Encrypted;
import coop.sahkar.worker.stage.TailSecrets.TokenKey;
import java.util.Arrays;
import java.util.List;

/** Encodes stage messages as protobuf. Hidden states are wrapped, not copied. */
public final class RingMessageEncoder {
    private static final int ENVELOPE_BYTES = 64;
    private static final int LOGPROB_BYTES = 32;

    private RingMessageEncoder() {}

    /** Encodes a message for a link whose frames use {@code codec}. */
    public static RingMessage toWire(AddressedMessage message, HiddenCodec codec) {
        return toWire(message.message(), codec).setFirstBlock(message.firstBlock()).build();
    }

    private static RingMessage.Builder toWire(StageMessage message, HiddenCodec codec) {
        RingMessage.Builder wire = RingMessage.newBuilder();
        switch (message) {
            case StageMessage.Open open -> wire.setOpen(open(open));
            case StageMessage.Frames frames -> wire.setFrames(frames(frames, codec));
            case StageMessage.DraftFrames frames ->
                    wire.setDraftFrames(DraftAdapter.toWire(frames));
            case StageMessage.CostSurvey survey -> wire.setCostSurvey(CostAdapter.toWire(survey));
            case StageMessage.DraftsLost lost -> wire.setDraftsLost(DraftAdapter.toWire(lost));
            case StageMessage.Tokens tokens -> wire.setTokens(tokens(tokens));
            case StageMessage.Progress p ->
                    wire.setProgress(
                            Progress.newBuilder()
                                    .setSessionHigh(p.session().high())
                                    .setSessionLow(p.session().low())
                                    .setEpoch(p.epoch())
                                    .setPosition(p.position()));
            case StageMessage.ResendRequest n ->
                    wire.setNeedFrom(
                            NeedFrom.newBuilder()
                                    .setSessionHigh(n.session().high())
                                    .setSessionLow(n.session().low())
                                    .setEpoch(n.epoch())
                                    .setPosition(n.position()));
            case StageMessage.Close c ->
                    wire.setClose(
                            CloseSession.newBuilder()
                                    .setSessionHigh(c.session().high())
                                    .setSessionLow(c.session().low())
                                    .setEpoch(c.epoch())
                                    .setRestMillis(c.cacheMillis())
                                    .setHereOnly(c.thisStageOnly()));
            case StageMessage.Leaving l ->
                    wire.setLeaving(
                            StageLeaving.newBuilder()
                                    .setSessionHigh(l.session().high())
                                    .setSessionLow(l.session().low())
                                    .setEpoch(l.epoch()));
            case StageMessage.Credit c -> wire.setCredit(credit(c));
            case HandoverMessage handover ->
                    wire.setHandover(
                            HandoverAdapter.toWire(
                                    handover,
                                    RingMessageEncoder::open,
                                    frame -> frame(frame, codec)));
            case StageMessage.Failed f -> wire.setFailed(failed(f));
            case StageMessage.Probe p -> wire.setProbe(probe(p));
            case StageMessage.ProbeResponse a -> wire.setProbeAnswer(probeAnswer(a));
        }
        return wire;
    }

    /** Estimates the memory that a message occupies while it is queued. */
    public static long queuedBytes(StageMessage message) {
        return switch (message) {
            case StageMessage.Frames frames -> {
                long bytes = 0;
                for (StageMessage.Frame frame : frames.frames()) {
                    bytes +=
                            frame.hidden().remaining()
                                    + (long) frame.tokens().length * Integer.BYTES
                                    + ENVELOPE_BYTES;
                }
                yield bytes;
            }
            case StageMessage.DraftFrames drafts ->
                    drafts.frames().stream()
                            .mapToLong(frame -> frame.hidden().remaining() + ENVELOPE_BYTES)
                            .sum();
            case StageMessage.Open open ->
                    open.ticket().bytes().length
                            + open.sampling().grammar().length()
                            + secretBytes(open)
                            + (long) ENVELOPE_BYTES;
            case HandoverMessage.StandbyOpen(StageMessage.Open open) -> queuedBytes(open);
            case HandoverMessage.StandbyRows rows ->
                    rows.ticket().bytes().length
                            + queuedBytes(new StageMessage.Frames(List.of(rows.frame())));
            case HandoverMessage handover ->
                    handover.ticket().bytes().length + (long) ENVELOPE_BYTES;
            case StageMessage.Probe probe -> probe.ticket().bytes().length + (long) ENVELOPE_BYTES;
            case StageMessage.Tokens tokens -> {
                long bytes = 0;
                for (StageMessage.Token token : tokens.tokens()) {
                    bytes += ENVELOPE_BYTES + (long) token.logprobs().size() * LOGPROB_BYTES;
                    bytes += (long) token.embedding().size() * Float.BYTES;
                }
                yield bytes;
            }
            case StageMessage.Progress _,
                    StageMessage.CostSurvey _,
                    StageMessage.DraftsLost _,
                    StageMessage.ResendRequest _,
                    StageMessage.Credit _,
                    StageMessage.Close _,
                    StageMessage.Failed _,
                    StageMessage.Leaving _,
                    StageMessage.ProbeResponse _ ->
                    ENVELOPE_BYTES;
        };
    }

    private static OpenSession open(StageMessage.Open open) {
        OpenSession.Builder wire = OpenSession.newBuilder();
        CachedPrefixAdapter.write(open.cachedPrefix(), wire);
        CachedPrefixAdapter.write(open.profile(), wire);
        switch (open.secrets()) {
            case null -> wire.setSampling(SamplingAdapter.toWire(open.sampling()));
            case Encrypted(ByteString bytes) -> wire.setTailSecrets(bytes);
            case TokenKey(ByteString key, int[] prefix) -> {
                TailSecrets.Builder secrets =
                        TailSecrets.newBuilder()
                                .setSampling(SamplingAdapter.toWire(open.sampling()))
                                .setTokenKey(key);
                Arrays.stream(prefix).forEach(secrets::addPrefix);
                wire.setTailSecrets(TailKey.encrypt(secrets.build(), open.ticket()));
            }
        }
        return wire.setTicket(Tickets.toWire(open.ticket())).setStage(open.stage()).build();
    }

    private static long secretBytes(StageMessage.Open open) {
        return switch (open.secrets()) {
            case null -> 0;
            case Encrypted(ByteString bytes) -> bytes.size();
            case TokenKey key -> (long) key.prefix().length * Integer.BYTES;
        };
    }

    private static Probe probe(StageMessage.Probe probe) {
        return Probe.newBuilder()
                .setTicket(Tickets.toWire(probe.ticket()))
                .setStage(probe.stage())
                .setRound(probe.round())
                .build();
    }

    private static RowCredit credit(StageMessage.Credit credit) {
        return RowCredit.newBuilder()
                .setSessionHigh(credit.session().high())
                .setSessionLow(credit.session().low())
                .setEpoch(credit.epoch())
                .setPosition(credit.position())
                .setWindowBytes(credit.windowBytes())
                .build();
    }

    private static ProbeAnswer probeAnswer(StageMessage.ProbeResponse reply) {
        return ProbeAnswer.newBuilder()
                .setSessionHigh(reply.session().high())
                .setSessionLow(reply.session().low())
                .setEpoch(reply.epoch())
                .setStage(reply.stage())
                .setRound(reply.round())
                .setOpen(reply.open())
                .setHeld(reply.cachedPositions())
                .setQueued(reply.receivedPositions())
                .setFlowing(reply.downstreamSynced())
                .setSent(reply.sentEnd())
                .setBatchMicros(reply.batchMicros())
                .setUsualMicros(reply.typicalBatchMicros())
                .setComputing(reply.activity() == StageMessage.Activity.COMPUTING)
                .setActivity(
                        switch (reply.activity()) {
                            case IDLE -> StageActivity.STAGE_ACTIVITY_IDLE;
                            case WORKING, COMPUTING -> StageActivity.STAGE_ACTIVITY_WORKING;
                            case AWAITING_CREDIT -> StageActivity.STAGE_ACTIVITY_AWAITING_CREDIT;
                        })
                .build();
    }

    private static Frames frames(StageMessage.Frames frames, HiddenCodec codec) {
        Frames.Builder wire = Frames.newBuilder();
        frames.frames().forEach(frame -> wire.addFrames(frame(frame, codec)));
        return wire.build();
    }

    /** Replayed rows keep their bits. A Q8 link accepts every codec, and an F16 link no Q8. */
    private static Frame.Builder frame(StageMessage.Frame frame, HiddenCodec codec) {
        return frame(
                codec == HiddenCodec.Q8 && frame.codec() != HiddenCodec.F32
                        ? frame
                        : frame.encodedFor(codec));
    }

    private static Frame.Builder frame(StageMessage.Frame frame) {
        Frame.Builder wire =
                Frame.newBuilder()
                        .setSessionHigh(frame.session().high())
                        .setSessionLow(frame.session().low())
                        .setEpoch(frame.epoch())
                        .setFirstPosition(frame.firstPosition())
                        .setWantToken(frame.wantToken())
                        .setCodec(Wire.toWire(frame.codec()))
                        .setComputedMicros(frame.computedMicros())
                        .setDrafts(frame.drafts())
                        .setChunkEnd(frame.chunkEnd())
                        .setHidden(UnsafeByteOperations.unsafeWrap(frame.hidden()));
        for (int token : frame.tokens()) {
            wire.addTokens(token);
        }
        for (int token : frame.acceptedDrafts()) {
            wire.addCameTrue(token);
        }
        return wire;
    }

    private static TokenChance logprob(coop.sahkar.worker.stage.TokenLogprob logprob) {
        return TokenChance.newBuilder()
                .setToken(logprob.token())
                .setLogProbability(logprob.logprob())
                .setMargin(logprob.margin())
                .build();
    }

    private static Tokens tokens(StageMessage.Tokens tokens) {
        Tokens.Builder wire = Tokens.newBuilder();
        for (StageMessage.Token token : tokens.tokens()) {
            SessionId session = token.session();
            wire.addTokens(
                    Token.newBuilder()
                            .setSessionHigh(session.high())
                            .setSessionLow(session.low())
                            .setEpoch(token.epoch())
                            .setPosition(token.position())
                            .setToken(token.token())
                            .setComputedMicros(token.computedMicros())
                            .setDraft(token.draft())
                            .addAllMtpDrafts(token.mtp().tokens())
                            .addAllMtpPercents(token.mtp().percents())
                            .addAllEmbedding(token.embedding())
                            .addAllChances(
                                    token.logprobs().stream()
                                            .map(RingMessageEncoder::logprob)
                                            .toList()));
        }
        return wire.build();
    }

    private static SessionFailed failed(StageMessage.Failed failed) {
        return SessionFailed.newBuilder()
                .setSessionHigh(failed.session().high())
                .setSessionLow(failed.session().low())
                .setEpoch(failed.epoch())
                .setProblem(Wire.toWire(failed.problem()))
                .setWorkerId(failed.workerId())
                .build();
    }
}
