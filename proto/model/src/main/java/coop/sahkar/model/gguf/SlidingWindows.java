package coop.sahkar.model.gguf;

import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.WindowProfile;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;

/** Finds the layers of a model whose KV cache holds only a sliding window. */
public final class SlidingWindows {
    private static final String PATTERN_KEY = "attention.sliding_window_pattern";

    /**
     * The architectures for which that is tested. By default, the last of each {@link
     * Architecture#grain} layers has full attention. Other architectures keep all positions.
     */
    private static final Set<Architecture> SUPPORTED =
            EnumSet.of(
                    Architecture.GEMMA2,
                    Architecture.GEMMA3,
                    Architecture.GEMMA4,
                    Architecture.GPT_OSS,
                    Architecture.COHERE2,
                    Architecture.STEP35,
                    Architecture.MIMO2);

    private SlidingWindows() {}

    /** True if a worker may free the positions before the window of this architecture. */
    public static boolean isSupported(String architectureId) {
        return Architecture.ofId(architectureId).filter(SUPPORTED::contains).isPresent();
    }

    /** Reads a manifest's encoded metadata; no window if it cannot be read. */
    public static WindowProfile of(byte[] metadata, LayerBytes kvBytesPerPosition) {
        try {
            return of(Metadata.decode(metadata, "the manifest"), kvBytesPerPosition);
        } catch (GgufException _) {
            return WindowProfile.NONE;
        }
    }

    static WindowProfile of(Metadata metadata, LayerBytes kvBytesPerPosition) {
        return metadata.text("general.architecture")
                .flatMap(Architecture::ofId)
                .filter(SUPPORTED::contains)
                .map(architecture -> new Hyperparameters(architecture, metadata))
                .filter(keys -> keys.get("attention.sliding_window") > 0)
                .map(keys -> of(keys, kvBytesPerPosition))
                .orElse(WindowProfile.NONE);
    }

    private static WindowProfile of(Hyperparameters keys, LayerBytes kv) {
        List<Long> pattern = keys.list(PATTERN_KEY);
        long interval = keys.get(PATTERN_KEY, keys.architecture().grain());
        List<Long> bytes =
                IntStream.range(0, kv.size())
                        .mapToObj(layer -> {
                            boolean slides =
                                    pattern.isEmpty()
                                            ? interval == 0 || layer % interval < interval - 1
                                            : layer < pattern.size() && pattern.get(layer) != 0;
                            return slides ? kv.get(layer) : 0;
                        })
                        .toList();
        return new WindowProfile((int) keys.get("attention.sliding_window"), new LayerBytes(bytes));
    }
}
