package coop.sahkar.governance.record;

/** Thrown when sealed entries cannot be read. The message is suitable for users. */
public final class MissingSegmentException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public MissingSegmentException(Segment segment) {
        super(
                ("%s of the public record are missing or damaged on this coordinator, and no other has"
                                + " provided them; try again later, or ask an operator to run 'sahkar doctor'")
                        .formatted(segment));
    }
}
