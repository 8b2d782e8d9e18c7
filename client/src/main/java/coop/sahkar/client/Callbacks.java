package coop.sahkar.client;

import java.time.Duration;

/** Runs an application's callbacks that must not affect a request, and logs what they throw. */
final class Callbacks {
    private static final System.Logger LOG = System.getLogger(Callbacks.class.getName());

    private Callbacks() {}

    static void run(String name, Runnable callback) {
        try {
            callback.run();
        } catch (Throwable thrown) {
            LOG.log(System.Logger.Level.WARNING, "Ignoring an exception from " + name, thrown);
        }
    }

    static ClientListener guarded(ClientListener listener) {
        return new ClientListener() {
            @Override
            public void asked(String provider, String model) {
                run("ClientListener.asked", () -> listener.asked(provider, model));
            }

            @Override
            public void ended(ClientListener.Attempt attempt) {
                run("ClientListener.ended", () -> listener.ended(attempt));
            }

            @Override
            public void waiting(Duration time) {
                run("ClientListener.waiting", () -> listener.waiting(time));
            }
        };
    }
}
