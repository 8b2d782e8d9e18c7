package coop.sahkar.worker.agent.control;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import coop.sahkar.worker.agent.control.CheckpointFiles.Seen;
import java.io.IOException;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks that each checkpoint of the public record extends the previous one. Not thread-safe.
 *
 * <p>After a conflict it saves both signed checkpoints and follows the new history, so that a
 * second rewrite is detected too. A new pool id is a conflict only under the same CA; otherwise the
 * worker has joined another pool.
 */
final class RecordWitness {
    private static final Logger LOG = LoggerFactory.getLogger(RecordWitness.class);

    private final CheckpointFiles files;
    private final String caPin;
    private Optional<Seen> last = Optional.empty();

    RecordWitness(CheckpointFiles files, String caPin) {
        this.files = files;
        this.caPin = caPin;
        try {
            last = files.read();
        } catch (IOException e) {
            LOG.warn(
                    "The last checkpoint cannot be read, so the next one replaces it: {}",
                    e.getMessage());
        }
    }

    /** A lagging follower catches up to the known size before it responds. */
    GetCheckpointRequest request() {
        return GetCheckpointRequest.newBuilder()
                .setKnownSize(last.map(seen -> seen.checkpoint().size()).orElse(0))
                .build();
    }

    /**
     * Checks the response to {@link #request}.
     *
     * @param source who responded and when, for the evidence
     * @throws IllegalArgumentException if the checkpoint is malformed or its signature is invalid
     */
    void check(GetCheckpointResponse response, String source) throws IOException {
        Optional<Seen> next =
                response.hasCheckpoint() ? Optional.of(authenticate(response)) : Optional.empty();
        if (last.isPresent() && isSamePool(last.get(), next)) {
            Optional<String> conflict = conflict(last.get().checkpoint(), next, response);
            if (conflict.isPresent()) {
                String summary = "The pool's public record " + conflict.get();
                try {
                    files.raiseAlarm(
                            summary,
                            "before:\n%safter, from %s:\n%s"
                                    .formatted(
                                            last.get().text(),
                                            source,
                                            next.map(Seen::text).orElse("no checkpoint\n")));
                } catch (IOException e) {
                    LOG.warn("{}, and the evidence cannot be saved; check the disk", summary);
                    throw e;
                }
            }
        } else if (next.isEmpty()) {
            return;
        } else if (last.isPresent()) {
            var _ = files.archiveAlarm();
        }
        if (!next.map(RecordWitness::version).equals(last.map(RecordWitness::version))) {
            last = next;
            files.save(next);
        }
    }

    /** Ignores the signer, so that an idle pool causes no writes. */
    private static String version(Seen seen) {
        return seen.checkpoint().signedText() + " " + seen.caPin();
    }

    private Seen authenticate(GetCheckpointResponse response) {
        Checkpoint checkpoint = Checkpoint.fromWire(response.getCheckpoint());
        byte[] key = response.getPublicKey().toByteArray();
        if (!checkpoint.isSignedBy(key)) {
            throw new IllegalArgumentException("the checkpoint's signature is invalid");
        }
        return new Seen(
                checkpoint, Base64.getUrlEncoder().withoutPadding().encodeToString(key), caPin);
    }

    private boolean isSamePool(Seen old, Optional<Seen> next) {
        return (!caPin.isEmpty() && caPin.equals(old.caPin()))
                || (next.isPresent()
                        && next.get().checkpoint().poolId().equals(old.checkpoint().poolId()));
    }

    private static Optional<String> conflict(
            Checkpoint old, Optional<Seen> next, GetCheckpointResponse response) {
        if (next.isEmpty()) {
            return Optional.of("has disappeared");
        }
        Checkpoint current = next.get().checkpoint();
        if (!current.poolId().equals(old.poolId())) {
            return Optional.of("was replaced by another");
        }
        if (current.size() < old.size()) {
            return Optional.of(
                    "has shrunk from %s to %s entries".formatted(old.size(), current.size()));
        }
        List<byte[]> proof =
                response.getConsistencyProofList().stream().map(ByteString::toByteArray).toList();
        return current.isConsistentWith(old, proof)
                ? Optional.empty()
                : Optional.of("was rewritten within its first %s entries".formatted(old.size()));
    }
}
