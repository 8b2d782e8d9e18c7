package coop.sahkar.client.provider;

/**
 * Creates the thread that waits for each response: virtual on Java 21 and newer, otherwise a daemon
 * platform thread.
 */
public final class AnswerThreads {
    private AnswerThreads() {}

    /** Returns an unstarted thread. */
    public static Thread thread(String name, Runnable task) {
        try {
            Object builder = Thread.class.getMethod("ofVirtual").invoke(null);
            Class<?> type = Class.forName("java.lang.Thread$Builder");
            type.getMethod("name", String.class).invoke(builder, name);
            return (Thread) type.getMethod("unstarted", Runnable.class).invoke(builder, task);
        } catch (ReflectiveOperationException beforeJava21) {
            Thread thread = new Thread(task, name);
            thread.setDaemon(true);
            return thread;
        }
    }
}
