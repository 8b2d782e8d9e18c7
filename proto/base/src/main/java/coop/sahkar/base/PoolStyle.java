package coop.sahkar.base;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Objects;

/** The style that the web UI and a worker's page share. */
public final class PoolStyle {
    private PoolStyle() {}

    /** Returns the rules that define the colours. */
    public static String colours() {
        try (InputStream in =
                Objects.requireNonNull(PoolStyle.class.getResourceAsStream("colours.css"))) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
