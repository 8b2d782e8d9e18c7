package coop.sahkar.model.store.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Sha256;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.Random;
import org.junit.jupiter.api.Test;

class ResumableSha256Test {
    @Test
    void equalsTheJdksDigestWhereverItIsResumed() {
        byte[] bytes = new byte[200];
        new Random(1).nextBytes(bytes);
        for (int length = 0; length <= bytes.length; length++) {
            MessageDigest expected = Sha256.newDigest();
            expected.update(bytes, 0, length);
            String hex = Sha256.hex(expected);
            for (int split = 0; split <= length; split += 7) {
                ResumableSha256 first = new ResumableSha256();
                first.update(ByteBuffer.wrap(bytes, 0, split));
                ResumableSha256 resumed = ResumableSha256.of(first.state());
                resumed.update(ByteBuffer.wrap(bytes, split, length - split));
                assertThat(resumed.hex()).as("%d bytes, split at %d", length, split).isEqualTo(hex);
            }
        }
    }
}
