package coop.sahkar.worker.chattemplate;

/**
 * A string that the {@code safe} filter has marked as HTML. Strings joined to it with {@code +} are
 * escaped, even though chat templates do not produce HTML.
 */
record Markup(String text) {
    static Markup escape(Object value) {
        if (value instanceof Markup markup) {
            return markup;
        }
        return new Markup(
                PythonText.str(value)
                        .replace("&", "&amp;")
                        .replace(">", "&gt;")
                        .replace("<", "&lt;")
                        .replace("'", "&#39;")
                        .replace("\"", "&#34;"));
    }
}
