package coop.sahkar.coordinator.state;

/** Converts model names to and from Ollama's tagged form. */
public final class ModelNames {
    /** The tag that Ollama clients append to an untagged name. */
    private static final String LATEST = ":latest";

    private ModelNames() {}

    public static String withLatestTag(String name) {
        return name + LATEST;
    }

    public static String stripLatestTag(String name) {
        return name.endsWith(LATEST) ? name.substring(0, name.length() - LATEST.length()) : name;
    }
}
