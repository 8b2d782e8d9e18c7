package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_INT;

import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageShape;
import java.lang.foreign.MemorySegment;
import java.util.stream.IntStream;

/**
 * Validates a batch before llama.cpp sees it; invalid rows would abort the process or silently
 * corrupt a sequence.
 */
final class RowValidator {
    private static final int ABS_MASK = 0x7fff_ffff;
    private static final int INFINITY_BITS = Float.floatToRawIntBits(Float.POSITIVE_INFINITY);

    private final StageShape shape;
    private final int maxPositions;
    private final int inputWidth;
    private final int[] nextPositions;
    private final int[] bits;

    /**
     * Creates a validator.
     *
     * @param maxPositions the model's position limit
     * @param inputWidth the floats per row of the model's input embeddings
     */
    RowValidator(StageShape shape, int maxPositions, int inputWidth) {
        this.inputWidth = inputWidth;
        this.shape = shape;
        this.maxPositions = maxPositions;
        nextPositions = new int[shape.maxSequences()];
        bits = new int[shape.width()];
    }

    /**
     * Validates all rows.
     *
     * @param lengths how many positions each sequence holds
     */
    void validate(BatchInput rows, int[] lengths) throws StageException {
        int count = rows.count();
        if (count < 1 || count > shape.maxRows()) {
            throw new StageException(
                    "a batch of %d rows; this stage takes 1 to %d"
                            .formatted(count, shape.maxRows()));
        }
        System.arraycopy(lengths, 0, nextPositions, 0, nextPositions.length);
        for (int row = 0; row < count; row++) {
            checkRow(rows, row, rows.sequence[row]);
            for (long rest = rows.sharedWith[row]; rest != 0; rest &= rest - 1) {
                checkRow(rows, row, Long.numberOfTrailingZeros(rest));
            }
        }
        if (!shape.isHead()) {
            checkHidden(rows);
        }
    }

    /**
     * Validates image rows, after {@link #validate}.
     *
     * @param held the image rows that their sequence already has
     */
    void validateImage(BatchInput rows, ImageSpan image, ImageSpans held) throws StageException {
        int count = rows.count();
        int first = rows.position[0];
        boolean continues =
                first == image.first() ? held.at(first) == null : image.equals(held.at(first));
        boolean oneSequence =
                IntStream.range(0, count)
                        .allMatch(row ->
                                rows.sequence[row] == rows.sequence[0]
                                        && rows.sharedWith[row] == 0);
        if (!oneSequence || !continues || first + count > image.end()) {
            throw new StageException(
                    "a batch of %d rows from position %d is not a part of the image at positions %d to %d"
                            .formatted(count, first, image.first(), image.end() - 1));
        }
        if (!image.tile().causal() && count != image.tile().rows()) {
            throw new StageException(
                    "the %d rows of a non-causal image must be one batch; this one has %d"
                            .formatted(image.tile().rows(), count));
        }
        long bytes =
                shape.isHead()
                        ? rows.imageRows().byteSize()
                        : (long) count * shape.width() * Float.BYTES;
        long needed = (long) count * inputWidth * Float.BYTES;
        if (shape.isHead() ? bytes != needed : bytes < needed) {
            throw new StageException(
                    "%d image rows have %d bytes, but the model's input is %d floats wide; the projector belongs to another model"
                            .formatted(count, bytes, inputWidth));
        }
    }

    private void checkRow(BatchInput rows, int row, int sequence) throws StageException {
        if (sequence < 0 || sequence >= nextPositions.length) {
            throw new StageException(
                    "row %d belongs to sequence %d; this stage has sequences 0 to %d"
                            .formatted(row, sequence, nextPositions.length - 1));
        }
        if (rows.position[row] != nextPositions[sequence]) {
            throw new StageException(
                    "row %d of sequence %d is at position %d; position %d comes next"
                            .formatted(row, sequence, rows.position[row], nextPositions[sequence]));
        }
        if (rows.position[row] >= maxPositions) {
            throw new StageException(
                    "row %d of sequence %d is at position %d; this model supports %d positions"
                            .formatted(row, sequence, rows.position[row], maxPositions));
        }
        nextPositions[sequence]++;
        int token = rows.token[row];
        if (shape.isHead() && (token < 0 || token >= shape.vocabularySize())) {
            throw new StageException(
                    "row %d of sequence %d has token %d; the vocabulary has tokens 0 to %d"
                            .formatted(row, sequence, token, shape.vocabularySize() - 1));
        }
    }

    private void checkHidden(BatchInput rows) throws StageException {
        long rowBytes = (long) shape.width() * Float.BYTES;
        MemorySegment hidden = rows.hidden;
        if (hidden.byteSize() != rows.capacity() * rowBytes) {
            throw new StageException(
                    "the hidden state buffer has %d bytes, which does not match %d rows of %d floats"
                            .formatted(hidden.byteSize(), rows.capacity(), shape.width()));
        }
        for (int row = 0; row < rows.count(); row++) {
            if (maxAbsBits(hidden, row * rowBytes) >= INFINITY_BITS) {
                throw new StageException(
                        "the hidden state of row %d, sequence %d, position %d is not a number"
                                .formatted(row, rows.sequence[row], rows.position[row]));
            }
        }
    }

    /**
     * The raw bits of the largest absolute value; NaN and infinity compare above all finite floats.
     */
    private int maxAbsBits(MemorySegment floats, long offset) {
        MemorySegment.copy(floats, JAVA_INT, offset, bits, 0, bits.length);
        int max = 0;
        for (int value : bits) {
            max = Math.max(max, value & ABS_MASK);
        }
        return max;
    }
}
