package coop.sahkar.coordinator.operator;

import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * What the program that runs a coordinator can do on its machine, and the coordinator itself
 * cannot: it knows neither hubs nor model files, nor the disks, certificates and backups around it.
 */
public interface OperatorTools {
    /** Of a program that can do none of it. */
    OperatorTools NONE =
            new OperatorTools() {
                @Override
                public List<Map<String, Object>> findings() {
                    return List.of();
                }

                @Override
                public List<String> files() {
                    return List.of();
                }

                @Override
                public PublishedModel publish(String model, ProgressListener news)
                        throws IOException {
                    throw new IOException(
                            "This coordinator publishes nothing by itself; 'sahkar publish' does.");
                }
            };

    /**
     * What is wrong with the machine and its pool, the most urgent first, as {@code sahkar doctor
     * --json} says it. May take seconds.
     */
    List<Map<String, Object>> findings() throws InterruptedException;

    /** The files of this machine that may be published, by their paths. */
    List<String> files();

    /**
     * Brings a model into the pool. Reads all of it once; an interrupt ends that.
     *
     * @param model one of {@link #files}, or what a hub calls it
     * @throws IOException in a sentence, if it cannot be had or served
     */
    PublishedModel publish(String model, ProgressListener news)
            throws IOException, InterruptedException;

    /** Hears how a publication gets on. May be called by several threads at once. */
    interface ProgressListener {
        /** Something that whoever asked should know. */
        void note(String sentence);

        /** So much of the model is read. */
        void read(long doneBytes, long totalBytes);
    }

    /** A model that the pool knows, whose bytes workers can have from here until it is closed. */
    interface PublishedModel extends AutoCloseable {
        /** {@code name@digest}. */
        String modelId();

        @Override
        void close();
    }
}
