package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Piece;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The text index kept next to a stored file. The first line holds the file's length. Each further
 * line describes one piece: offset in this file, offset in the published file, length, SHA-256 and
 * name.
 */
final class PieceIndex {
    private static final String HEADER = "sahkar pieces 1";

    /** Fields per piece line. Only the last may contain spaces. */
    private static final int FIELD_COUNT = 5;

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

    long fileBytes() {
        return fileBytes;
    }

    /** Returns the size of the pieces whose content the other file has too. */
    long sharedBytes(PieceIndex other) {
        Set<String> digests =
                other.pieces.stream()
                        .map(placed -> placed.piece().sha256())
                        .collect(Collectors.toSet());
        return pieces.stream()
                .map(ShardLayout.PlacedPiece::piece)
                .filter(piece -> digests.contains(piece.sha256()))
                .mapToLong(Piece::bytes)
                .sum();
    }

    /**
     * Parses the output of {@link #encode}.
     *
     * @throws IllegalArgumentException if the text is malformed
     */
    static PieceIndex decode(String text) {
        List<String> lines = text.lines().toList();
        if (lines.isEmpty() || !lines.getFirst().startsWith(HEADER + " ")) {
            throw new IllegalArgumentException("not a list of pieces");
        }
        long fileBytes = Long.parseLong(lines.getFirst().substring(HEADER.length() + 1));
        List<ShardLayout.PlacedPiece> pieces = new ArrayList<>();
        for (String line : lines.subList(1, lines.size())) {
            String[] fields = line.split(" ", FIELD_COUNT);
            if (fields.length < FIELD_COUNT) {
                throw new IllegalArgumentException("not a piece: " + line);
            }
            Piece piece =
                    new Piece(
                            fields[4],
                            Long.parseLong(fields[1]),
                            Long.parseLong(fields[2]),
                            fields[3]);
            pieces.add(new ShardLayout.PlacedPiece(piece, Long.parseLong(fields[0])));
        }
        return new PieceIndex(fileBytes, pieces);
    }

    String encode() {
        StringBuilder text = new StringBuilder(HEADER).append(' ').append(fileBytes).append('\n');
        for (ShardLayout.PlacedPiece placed : pieces) {
            Piece piece = placed.piece();
            text.append(placed.position()).append(' ').append(piece.offset()).append(' ');
            text.append(piece.bytes()).append(' ').append(piece.sha256()).append(' ');
            text.append(piece.name()).append('\n');
        }
        return text.toString();
    }
}
