package coop.sahkar.coordinator.page;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Objects;

/** What other pages take from the web UI's style sheet. */
public final class PoolStyle {
    private PoolStyle() {}

    /** Returns the rules that define the colours, which precede the first general rule. */
    public static String colours() {
        try (InputStream in =
                Objects.requireNonNull(PoolStyle.class.getResourceAsStream("page.css"))) {
            String css = new String(in.readAllBytes(), StandardCharsets.UTF_8);
            return css.substring(css.indexOf(":root"), css.indexOf("\n* {"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
