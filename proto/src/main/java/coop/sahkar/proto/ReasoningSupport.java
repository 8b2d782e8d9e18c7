package coop.sahkar.proto;

import coop.sahkar.proto.v1.ModelStatus;
import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** Whether a model reasons before it answers, judging by its chat template. */
public enum ReasoningSupport {
    /** It does not reason. */
    NONE,
    /** It reasons, and its template has no switch. A reasoning budget can still end that early. */
    ALWAYS,
    /** A request can turn its reasoning on and off. */
    OPTIONAL;

    /** Its name on the wire. */
    public String wireName() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** The reverse of {@link #wireName}; empty for any other text. */
    public static Optional<ReasoningSupport> named(String name) {
        return Arrays.stream(values()).filter(one -> one.wireName().equals(name)).findFirst();
    }

    /** The support of a listed model; none until a head has reported it. */
    @Internal
    public static ReasoningSupport of(ModelStatus model) {
        return named(model.getReasoning()).orElse(NONE);
    }
}
