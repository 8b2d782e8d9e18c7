package coop.sahkar.worker.head;

/**
 * Consecutive tokens that the head feeds into its own stage.
 *
 * @param firstPosition position of the first token
 * @param tokens at least one; must not be modified
 * @param wantToken whether the tail should sample the token after the last non-draft token
 * @param drafts how many of the trailing tokens are draft tokens
 * @param acceptedDrafts draft tokens accepted since the previous chunk, which directly precede
 *     {@code firstPosition}; must not be modified
 */
@SuppressWarnings("ArrayRecordComponent")
public record Chunk(
        int firstPosition, int[] tokens, boolean wantToken, int drafts, int[] acceptedDrafts) {}
