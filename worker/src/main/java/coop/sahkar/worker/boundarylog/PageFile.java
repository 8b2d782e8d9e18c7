package coop.sahkar.worker.boundarylog;

import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * The file that holds one boundary log's pages. One thread writes while another reads written
 * pages.
 */
public interface PageFile {
    /** Writes all of {@code bytes}. */
    void write(ByteBuffer bytes, long offset) throws IOException;

    /**
     * Fills {@code into}.
     *
     * @throws IOException on an I/O error or if the file is too short
     */
    void read(ByteBuffer into, long offset) throws IOException;

    /** Closes and deletes the file. */
    void close() throws IOException;

    /** Creates page files. */
    @FunctionalInterface
    interface Factory {
        PageFile create() throws IOException;
    }
}
