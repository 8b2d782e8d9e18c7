package coop.sahkar.worker.store;

import java.util.ArrayList;
import java.util.List;

/**
 * The list of pieces that stands beside a stored file, as text: a first line with the file's
 * length, then one line a piece: index of its first byte, offset in the published file, length,
 * SHA-256 and name.
 */
final class PieceIndex {
    private static final String TITLE = "sahkar pieces 1";

    /** On the line of a piece; only the last may contain blanks. */
    private static final int WORDS = 5;

    private final long fileBytes;
    private final List<ShardLayout.PlacedPiece> pieces;

    private PieceIndex(long fileBytes, List<ShardLayout.PlacedPiece> pieces) {
        this.fileBytes = fileBytes;
        this.pieces = List.copyOf(pieces);
    }

    static PieceIndex of(ShardLayout layout) {
        return new PieceIndex(layout.fileBytes(), layout.pieces());
    }

    List<ShardLayout.PlacedPiece> pieces() {
        return pieces;
    }

    /**
     * Reads what {@link #encode} wrote.
     *
     * @throws IllegalArgumentException if it is something else
     */
    static PieceIndex decode(String text) {
        List<String> lines = text.lines().toList();
        if (lines.isEmpty() || !lines.getFirst().startsWith(TITLE + " ")) {
            throw new IllegalArgumentException("not a list of pieces");
        }
        long fileBytes = Long.parseLong(lines.getFirst().substring(TITLE.length() + 1));
        List<ShardLayout.PlacedPiece> pieces = new ArrayList<>();
        for (String line : lines.subList(1, lines.size())) {
            String[] words = line.split(" ", WORDS);
            if (words.length < WORDS) {
                throw new IllegalArgumentException("not a piece: " + line);
            }
            Piece piece =
                    new Piece(
                            words[4], Long.parseLong(words[1]), Long.parseLong(words[2]), words[3]);
            pieces.add(new ShardLayout.PlacedPiece(piece, Long.parseLong(words[0])));
        }
        return new PieceIndex(fileBytes, pieces);
    }

    String encode() {
        StringBuilder text = new StringBuilder(TITLE).append(' ').append(fileBytes).append('\n');
        for (ShardLayout.PlacedPiece placed : pieces) {
            Piece piece = placed.piece();
            text.append(placed.position()).append(' ').append(piece.offset()).append(' ');
            text.append(piece.bytes()).append(' ').append(piece.sha256()).append(' ');
            text.append(piece.name()).append('\n');
        }
        return text.toString();
    }
}
