package coop.sahkar.worker.head;

import java.util.List;

/**
 * A session's tokens at the end of a generation.
 *
 * @param tokens from position 0; must not be modified
 * @param tiles the images among them
 */
@SuppressWarnings("ArrayRecordComponent") // created once, read by its owner, never compared
public record PastTurn(int[] tokens, List<PromptImages.Tile> tiles) {
    /** The length of the prefix shared with another generation's prompt and committed tokens. */
    public int commonPrefixLength(GenerationStart other) {
        int[] prompt = other.prompt();
        int[] committed = other.committed();
        int length = Math.min(tokens.length, prompt.length + committed.length);
        length = Math.min(length, firstDifferentTile(other.images().tiles()));
        for (int i = 0; i < length; i++) {
            int token = i < prompt.length ? prompt[i] : committed[i - prompt.length];
            if (token != tokens[i]) {
                return i;
            }
        }
        return length;
    }

    private int firstDifferentTile(List<PromptImages.Tile> others) {
        int same = 0;
        while (same < Math.min(tiles.size(), others.size())
                && tiles.get(same).equals(others.get(same))) {
            same++;
        }
        return Math.min(startOf(tiles, same), startOf(others, same));
    }

    private static int startOf(List<PromptImages.Tile> tiles, int index) {
        return index < tiles.size() ? tiles.get(index).span().first() : Integer.MAX_VALUE;
    }
}
