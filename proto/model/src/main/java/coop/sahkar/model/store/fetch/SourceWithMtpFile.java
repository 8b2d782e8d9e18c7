package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import java.io.IOException;
import java.util.Optional;

/**
 * A web server with a model, and perhaps with its MTP file.
 *
 * @param modelBytes the offset from which pieces are in the MTP file
 */
record SourceWithMtpFile(Source model, long modelBytes, Optional<Source> mtp) implements Source {
    @Override
    public String address() {
        return model.address();
    }

    @Override
    public void read(String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        if (piece.offset() < modelBytes) {
            model.read(modelId, piece, from, sink, cancellation);
            return;
        }
        if (mtp.isEmpty()) {
            throw new SourceException(SourceException.Kind.MISSING_PIECE, "it has no MTP file");
        }
        try {
            Piece inFile = piece.relativeTo(modelBytes);
            mtp.get().read(modelId, inFile, from, sink, cancellation);
        } catch (SourceException e) {
            // The server remains a source of the model's own tensors.
            throw e.kind() == SourceException.Kind.UNUSABLE
                    ? new SourceException(
                            SourceException.Kind.MISSING_PIECE, String.valueOf(e.getMessage()), e)
                    : e;
        }
    }

    @Override
    public void close() {
        mtp.ifPresent(Source::close);
        model.close();
    }
}
