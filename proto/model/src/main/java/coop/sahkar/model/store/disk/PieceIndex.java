package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Piece;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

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

    /** True if the file lacks a checksum, and can therefore never be completed. */
    boolean isProvisional() {
        return pieces.stream().anyMatch(placed -> placed.piece().isProvisional());
    }

    /** Returns the size of the pieces whose content the other file has too, or probably has. */
    long sharedBytes(PieceIndex other) {
        Set<String> wanted =
                other.pieces.stream()
                        .flatMap(placed -> wantedKeys(placed.piece()))
                        .collect(Collectors.toSet());
        return pieces.stream()
                .map(ShardLayout.PlacedPiece::piece)
                .filter(piece -> wanted.contains(contentKey(piece)))
                .mapToLong(Piece::bytes)
                .sum();
    }

    /** Identifies a stored piece by its checksum or, without one, by its place in the model. */
    static String contentKey(Piece piece) {
        return piece.isProvisional()
                ? piece.offset() + " " + piece.bytes() + " " + piece.name()
                : piece.sha256();
    }

    /** Returns the content keys of the stored pieces that may supply this one. */
    static Stream<String> wantedKeys(Piece piece) {
        return Stream.of(contentKey(piece), contentKey(piece.provisional())).distinct();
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
