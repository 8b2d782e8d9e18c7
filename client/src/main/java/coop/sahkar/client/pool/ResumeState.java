package coop.sahkar.client.pool;

import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Resume;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.Started;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Tracks what the client has received of a generation, which another coordinator needs to resume
 * it.
 */
final class ResumeState {
    private final List<Integer> committedTokens = new ArrayList<>();
    private @Nullable ResumePoint resumePoint;
    private String requestId = "";
    private long deliveredBytes;
    private int attempts;

    /** Records a generation event; terminal events are ignored. */
    void onEvent(GenerationEvent event) {
        switch (event.getEventCase()) {
            case STARTED -> onStarted(event.getStarted());
            case REROUTED -> {
                if (event.getRerouted().hasResume()) {
                    setResumePoint(event.getRerouted().getResume());
                }
            }
            case DELTA -> onDelta(event.getDelta());
            case PREFILLED, LEAVING, FINISHED, FAILED, EVENT_NOT_SET -> {}
        }
    }

    private void onStarted(Started started) {
        requestId = started.getRequestId();
        if (started.hasResume()) {
            setResumePoint(started.getResume());
        }
    }

    private void setResumePoint(ResumePoint newer) {
        resumePoint = newer;
        attempts = 0;
    }

    private void onDelta(Delta delta) {
        committedTokens.addAll(delta.getTokensList());
        deliveredBytes += delta.getText().getBytes(StandardCharsets.UTF_8).length;
    }

    /** Returns whether a coordinator has sent a resume point. */
    boolean isResumable() {
        return resumePoint != null;
    }

    /**
     * Builds the request that resumes after the received output. Each call counts as a new attempt.
     */
    GenerateRequest resumeRequest(GenerateRequest original) {
        ResumePoint from = resumePoint;
        if (from == null) {
            return original;
        }
        attempts++;
        return original.toBuilder()
                .setRequestId(requestId)
                .setResume(
                        Resume.newBuilder()
                                .setPoint(from)
                                .addAllCommitted(committedTokens)
                                .setDeliveredBytes(deliveredBytes)
                                .setAttempt(attempts))
                .build();
    }
}
