package coop.sahkar.governance.vote;

import coop.sahkar.governance.Account;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * What a member signs: one line of ASCII, {@code sahkar-statement-1 POOL MEMBER SEQUENCE VERB
 * ARGUMENTS}. The pool's id keeps it from being used in another pool, and the sequence number from
 * being used twice.
 *
 * @param pool the leaf hash of the record's first entry, in hex
 * @param member the account's name
 * @param sequence greater than that of the member's previous statement
 */
public record Statement(String pool, String member, long sequence, Content content) {
    public static final int MAX_CHARS = 512;

    private static final String PREFIX = "sahkar-statement-1";
    private static final String HASH = "[0-9a-f]{64}";
    private static final Pattern LINE =
            Pattern.compile(
                    PREFIX
                            + " ("
                            + HASH
                            + ") ("
                            + Account.NAME_REGEX
                            + ") ([1-9][0-9]{0,14}) ([ -~]+)");

    /** The verb and its arguments. */
    public sealed interface Content {}

    /**
     * A vote.
     *
     * @param entryHash the leaf hash of the proposal's entry in the record, which covers its text
     */
    public record Ballot(String proposalId, String entryHash, boolean inFavour)
            implements Content {}

    /** Lets another device sign for the member. */
    public record AddDevice(SigningKey key) implements Content {}

    public record RemoveDevice(String deviceId) implements Content {}

    /** Objects to a pending replacement of the member's signing keys. */
    public record CancelReplacement() implements Content {}

    /** Adds an API key that the member generated, so that revoking keys cannot silence a member. */
    public record NewApiKey(String keyHash) implements Content {}

    /**
     * Parses a statement. Each statement has exactly one spelling.
     *
     * @throws IllegalArgumentException if the text is not a statement
     */
    public static Statement parse(String text) {
        Matcher line = LINE.matcher(text);
        if (text.length() > MAX_CHARS || !line.matches()) {
            throw new IllegalArgumentException(
                    "a statement has the form '%s POOL MEMBER SEQUENCE VERB ARGUMENTS'"
                            .formatted(PREFIX));
        }
        return new Statement(
                line.group(1),
                line.group(2),
                Long.parseLong(line.group(3)),
                parseContent(line.group(4)));
    }

    private static Content parseContent(String text) {
        String[] words = text.split(" ", -1);
        if (text.matches("ballot [!-~]+ " + HASH + " (yes|no)")) {
            return new Ballot(words[1], words[2], words[3].equals("yes"));
        }
        if (text.matches("add-device [!-~]+")) {
            return new AddDevice(new SigningKey(words[1]));
        }
        if (text.matches("remove-device [0-9a-f]+")) {
            return new RemoveDevice(words[1]);
        }
        if (text.matches("api-key " + HASH)) {
            return new NewApiKey(words[1]);
        }
        if (text.equals("cancel-replacement")) {
            return new CancelReplacement();
        }
        throw new IllegalArgumentException(
                "a statement ends in 'ballot ID HASH yes|no', 'add-device KEY', 'remove-device ID', 'api-key HASH' or 'cancel-replacement'");
    }

    /** The line to sign. */
    public String text() {
        String rest =
                switch (content) {
                    case Ballot ballot ->
                            "ballot %s %s %s"
                                    .formatted(
                                            ballot.proposalId(),
                                            ballot.entryHash(),
                                            ballot.inFavour() ? "yes" : "no");
                    case AddDevice add -> "add-device " + add.key().encoded();
                    case RemoveDevice remove -> "remove-device " + remove.deviceId();
                    case NewApiKey key -> "api-key " + key.keyHash();
                    case CancelReplacement _ -> "cancel-replacement";
                };
        return String.join(" ", PREFIX, pool, member, Long.toString(sequence), rest);
    }
}
