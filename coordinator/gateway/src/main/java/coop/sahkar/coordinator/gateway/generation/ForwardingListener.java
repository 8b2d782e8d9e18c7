package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.proto.v1.GenerationEvent;

/**
 * A listener that forwards every call to a delegate. Subclasses override the calls that they want
 * to observe.
 */
public abstract class ForwardingListener implements GenerationListener {
    private final GenerationListener delegate;

    public ForwardingListener(GenerationListener delegate) {
        this.delegate = delegate;
    }

    @Override
    public void onBegin(GenerationRun run) {
        delegate.onBegin(run);
    }

    @Override
    public void onEvent(GenerationEvent event) {
        delegate.onEvent(event);
    }

    @Override
    public void onWaiting(long millis, String reason) {
        delegate.onWaiting(millis, reason);
    }

    @Override
    public void onAbandoned() {
        delegate.onAbandoned();
    }
}
