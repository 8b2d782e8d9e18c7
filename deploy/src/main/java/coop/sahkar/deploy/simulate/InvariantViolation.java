package coop.sahkar.deploy.simulate;

/** Something that must never be has come about; the message is a sentence. */
final class InvariantViolation extends RuntimeException {
    private static final long serialVersionUID = 1;

    InvariantViolation(String sentence) {
        super(sentence);
    }
}
