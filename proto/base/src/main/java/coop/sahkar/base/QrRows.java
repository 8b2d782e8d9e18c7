package coop.sahkar.base;

import com.google.zxing.WriterException;
import com.google.zxing.qrcode.decoder.ErrorCorrectionLevel;
import com.google.zxing.qrcode.encoder.ByteMatrix;
import com.google.zxing.qrcode.encoder.Encoder;
import java.util.ArrayList;
import java.util.List;

/** Encodes links as QR codes. */
public final class QrRows {
    private QrRows() {}

    /** Returns a square of {@code 1} for dark modules and {@code 0} for light ones. */
    public static List<String> of(String link) {
        ByteMatrix modules;
        try {
            modules = Encoder.encode(link, ErrorCorrectionLevel.L).getMatrix();
        } catch (WriterException e) {
            throw new IllegalStateException("a link always fits in a QR code", e);
        }
        List<String> rows = new ArrayList<>();
        for (byte[] row : modules.getArray()) {
            StringBuilder digits = new StringBuilder();
            for (byte module : row) {
                digits.append(module);
            }
            rows.add(digits.toString());
        }
        return rows;
    }
}
