package coop.sahkar.coordinator.operator;

import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * Host operations that the embedding program provides to the coordinator, which itself knows
 * nothing about model hubs, model files, or the host's disks, certificates and backups.
 */
public interface OperatorTools {
    /** An implementation that supports no operations. */
    OperatorTools NONE =
            new OperatorTools() {
                @Override
                public List<Map<String, Object>> diagnose() {
                    return List.of();
                }

                @Override
                public List<String> publishableFiles() {
                    return List.of();
                }

                @Override
                public PublishedModel publish(
                        String model, Options options, ProgressListener listener)
                        throws IOException {
                    throw new IOException(
                            "This coordinator cannot publish models itself; use 'sahkar publish'.");
                }
            };

    /**
     * Returns the problems of this host and its pool, most urgent first, in the format of {@code
     * sahkar doctor --json}. May take seconds.
     */
    List<Map<String, Object>> diagnose() throws InterruptedException;

    /** Returns the paths of the local model files that may be published. */
    List<String> publishableFiles();

    /**
     * Publishes a model to the pool. Reads the whole file once; an interrupt cancels that.
     *
     * @param model one of {@link #publishableFiles}, or a model hub reference
     * @throws IOException with a message for the user, if the model cannot be fetched or served
     */
    PublishedModel publish(String model, Options options, ProgressListener listener)
            throws IOException, InterruptedException;

    /**
     * Returns an encoded manifest from a model's header, without checksums. May take seconds.
     *
     * @param model as for {@link #publish}
     * @throws IOException with a message for the user
     */
    default byte[] inspect(String model) throws IOException, InterruptedException {
        throw new IOException("This coordinator cannot read models; use 'sahkar models fit'.");
    }

    /**
     * What a publisher can choose.
     *
     * @param replace whether the model takes its name from a published one
     * @param withoutDraft whether it gets no draft model
     */
    record Options(boolean replace, boolean withoutDraft) {
        static final Options DEFAULT = new Options(false, false);
    }

    /** Receives the progress of a publication. May be called concurrently. */
    interface ProgressListener {
        /** Reports a message for the operator. */
        void onNotice(String message);

        /** Reports how much of the model has been read. */
        void onProgress(long doneBytes, long totalBytes);
    }

    /** A published model. Workers can download it from this host until it is closed. */
    interface PublishedModel extends AutoCloseable {
        /** Returns the model id, {@code name@digest}. */
        String modelId();

        @Override
        void close();
    }
}
