package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.StreamPlace;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.zip.CRC32;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Wraps a single-choice stream and records the stream position in each event id, so that another
 * coordinator can resume it.
 *
 * <p>That coordinator replays the whole completion, and this class skips what the client already
 * has. Events depend only on the text, however it is split into deltas, and on where the last delta
 * began, so the remaining events match the original stream. A checksum verifies the replayed text;
 * on a mismatch the stream ends with an error. Confined to one thread.
 */
public final class ResumableFormat implements ApiFormat {
    private static final int ONLY_CHOICE = 0;

    private final ApiFormat delegate;
    private final Function<ResumePoint, String> tokenEncoder;
    private final LongSupplier unixMillis;
    private final StreamPlace clientPosition;
    private final boolean resumed;
    private final CRC32 crc32 = new CRC32();
    private final CRC32C crc32c = new CRC32C();
    private final ByteArrayOutputStream replay = new ByteArrayOutputStream();
    private String resumeToken = "";
    private long requestedAtMillis;
    private boolean replaying;
    private long bytes;
    private int tokens;
    private int finalEventCount;
    private @Nullable Problem error;

    /**
     * Wraps a format.
     *
     * @param delegate writes the events; the request must have one choice
     * @param tokenEncoder encodes a resume point for event ids; returns empty if it cannot be
     *     resumed
     * @param clientPosition the client's position; null for a new stream
     */
    public ResumableFormat(
            ApiFormat delegate,
            Function<ResumePoint, String> tokenEncoder,
            LongSupplier unixMillis,
            @Nullable StreamPlace clientPosition) {
        this.delegate = delegate;
        this.tokenEncoder = tokenEncoder;
        this.unixMillis = unixMillis;
        this.clientPosition =
                clientPosition == null ? StreamPlace.getDefaultInstance() : clientPosition;
        this.resumed = clientPosition != null;
        this.replaying = resumed;
    }

    @Override
    public Optional<String> responseId() {
        return delegate.responseId();
    }

    @Override
    public void onStarted(Started started) {
        delegate.onStarted(started);
        if (started.hasResume()) {
            onResumePoint(started.getResume());
        }
    }

    @Override
    public void onResumePoint(ResumePoint point) {
        resumeToken = tokenEncoder.apply(point);
        requestedAtMillis = point.getAskedAtMillis();
    }

    @Override
    public @Nullable Problem error() {
        return error;
    }

    @Override
    public List<HttpData> startEvents(int choice) {
        List<HttpData> events = delegate.startEvents(choice);
        return resumed ? List.of() : withId(events, 0, 0, checksum());
    }

    @Override
    public List<HttpData> deltaEvents(int choice, Delta delta) {
        if (error != null) {
            return List.of();
        }
        tokens += delta.getTokensCount();
        byte[] text = delta.getText().getBytes(StandardCharsets.UTF_8);
        if (!replaying) {
            return text.length == 0 ? List.of() : eventsFor(text, 0);
        }
        replay.writeBytes(text);
        return replay.size() < clientPosition.getBytes() + clientPosition.getPieceBytes()
                ? List.of()
                : finishReplay();
    }

    /** Ends the replay, which has reached or passed the client's position. */
    private List<HttpData> finishReplay() {
        replaying = false;
        byte[] all = replay.toByteArray();
        replay.reset();
        int receivedBytes = (int) clientPosition.getBytes();
        int partialDeltaBytes = clientPosition.getPieceBytes();
        List<HttpData> events = new ArrayList<>();
        eventsFor(slice(all, 0, receivedBytes), 0);
        if (checksum() != clientPosition.getChecksum()) {
            error = replayMismatch();
            return List.of();
        }
        events.addAll(
                eventsFor(
                        slice(all, receivedBytes, receivedBytes + partialDeltaBytes),
                        clientPosition.getPieceEvents()));
        events.addAll(eventsFor(slice(all, receivedBytes + partialDeltaBytes, all.length), 0));
        return events;
    }

    private static byte[] slice(byte[] all, int from, int to) {
        return Arrays.copyOfRange(all, from, to);
    }

    /** Returns the events for a piece of text, skipping the first {@code skip}. */
    private List<HttpData> eventsFor(byte[] text, int skip) {
        if (text.length == 0) {
            return List.of();
        }
        long previousChecksum = checksum();
        Delta delta = Delta.newBuilder().setText(new String(text, StandardCharsets.UTF_8)).build();
        List<HttpData> events = delegate.deltaEvents(ONLY_CHOICE, delta);
        long from = bytes;
        bytes += text.length;
        crc32.update(text);
        crc32c.update(text);
        List<HttpData> tagged = withId(events, from, text.length, previousChecksum);
        return tagged.subList(Math.min(skip, tagged.size()), tagged.size());
    }

    @Override
    public List<HttpData> finishEvents(int choice, Finished finished) {
        if (replaying
                && replay.size() < clientPosition.getBytes() + clientPosition.getPieceBytes()) {
            error = replayMismatch();
            return List.of();
        }
        List<HttpData> events = new ArrayList<>(replaying ? finishReplay() : List.of());
        if (error == null) {
            events.addAll(withFinalIds(delegate.finishEvents(choice, finished)));
        }
        return events;
    }

    @Override
    public List<HttpData> endEvents(Finished total) {
        return withFinalIds(delegate.endEvents(total));
    }

    private List<HttpData> withFinalIds(List<HttpData> events) {
        List<HttpData> tagged = new ArrayList<>();
        for (HttpData event : events) {
            finalEventCount++;
            if (finalEventCount > clientPosition.getLastEvents()) {
                tagged.add(withId(event, position().setLastEvents(finalEventCount)));
            }
        }
        return tagged;
    }

    private static Problem replayMismatch() {
        return Problem.of(
                Problem.Kind.WORKER_LOST,
                "The stream cannot be resumed: the regenerated text differs from what was sent. Send the request again.");
    }

    /** Adds ids to the events of one delta. Only the last id counts the delta as fully received. */
    private List<HttpData> withId(
            List<HttpData> events, long from, int length, long previousChecksum) {
        List<HttpData> tagged = new ArrayList<>();
        for (int i = 0; i < events.size(); i++) {
            StreamPlace.Builder position = position();
            if (i < events.size() - 1) {
                position.setBytes(from)
                        .setChecksum(previousChecksum)
                        .setPieceBytes(length)
                        .setPieceEvents(i + 1);
            }
            tagged.add(withId(events.get(i), position));
        }
        return tagged;
    }

    private StreamPlace.Builder position() {
        long age = Math.max(0, unixMillis.getAsLong() - requestedAtMillis);
        return StreamPlace.newBuilder()
                .setBytes(bytes)
                .setTokens(tokens)
                .setAgeTenths((int) Math.min(Integer.MAX_VALUE, age / 100))
                .setChecksum(checksum());
    }

    private HttpData withId(HttpData event, StreamPlace.Builder position) {
        return resumeToken.isEmpty()
                ? event
                : HttpData.ofUtf8(
                        "id: %s.%s\n%s"
                                .formatted(
                                        resumeToken,
                                        ResumeTokens.encode(position.build()),
                                        event.toStringUtf8()));
    }

    private long checksum() {
        return crc32.getValue() << Integer.SIZE | crc32c.getValue();
    }

    @Override
    public MediaType streamContentType() {
        return delegate.streamContentType();
    }

    @Override
    public @Nullable HttpData ping(String reason) {
        return delegate.ping(reason);
    }

    @Override
    public HttpData errorEvent(Problem problem) {
        return delegate.errorEvent(problem);
    }

    @Override
    public HttpData responseBody(List<Choice> choices, Finished total) {
        return delegate.responseBody(choices, total);
    }

    @Override
    public HttpResponse errorResponse(Problem problem) {
        return delegate.errorResponse(problem);
    }
}
