package coop.sahkar.model.hub;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ModelSelectorTest {
    /** Chooses among files given as {@code PATH=MEGABYTES}, separated by spaces. */
    private static String choose(String suffix, String listing) throws HubException {
        List<HubFile> files =
                Arrays.stream(listing.split(" "))
                        .map(entry -> entry.split("=", 2))
                        .map(entry -> new HubFile(entry[0], Long.parseLong(entry[1]) << 20, ""))
                        .toList();
        return new ModelSelector(HubName.of("user/repo" + suffix, "").orElseThrow(), files)
                .select()
                .path();
    }

    /** The first file is the right one. */
    @ParameterizedTest
    @CsvSource({
        "'', x-Q8_0.gguf=9000 mtp-x-Q4_K_M.gguf=9000 eagle3-x-Q4_K_M.gguf=9000",
        ":Q8_0, x-Q8_0.gguf=9000 dflash-x-Q8_0.gguf=900 dspark-x-Q8_0.gguf=900 DFlash-x-Q8_0.gguf=9",
        "'', x-Q8_0.gguf=9000 x-Q4_K_M-MTP.gguf=200 MTP/x-Q4_0.gguf=200 x-DFlash-Q4_K_S.gguf=500",
        "'', x-Q8_0.gguf=9000 future-x-Q4_K_M.gguf=200 x-LoRA-Q4_0.gguf=50",
        "'', x-BF16.gguf=9000 x.mmproj-Q8_0.gguf=800 x-vision-Q8_0.gguf=600 ._x-Q4_0.gguf=1",
        "'', x-F32.gguf=9000 imatrix.gguf=5 x-F16-imatrix.gguf=5 x-Q8_0.imatrix.gguf=5",
        "'', x-Q4_K_M-imatrix.gguf=5000 x-F16.gguf=16000 x-imatrix.gguf=5",
        ":Q4_K_M, x_Q4_K_M_imatrix.gguf=5000 x_Q8_0_imatrix.gguf=9000",
        "'', x-Q4_K_M.gguf=5000 x-Q4_K_M-imatrix.gguf=5000",
        "'', x-MTP-Q4_K_M.gguf=17000 x-BF16.gguf=54000",
        "'', x-MTP-Q4_K_M.gguf=17000 x-MTP-Q8_0.gguf=29000",
        "'', Eagle-7B-Q4_K_M.gguf=4000 Eagle-7B-Q8_0.gguf=7000",
        "'', x-UD-Q4_K_M.gguf=22000 x-MXFP4_MOE.gguf=21000 x-UD-Q4_K_XL.gguf=22000 x-Q8_0.gguf=37000",
        ":q4, x-UD-Q4_K_M.gguf=22000 x-UD-Q4_K_XL.gguf=22000 x-Q8_0.gguf=37000",
        "'', x-Q4_K_M.gguf=22000 x-UD-Q4_K_M.gguf=22000",
        "/draft-x-Q8_0.gguf, draft-x-Q8_0.gguf=500 x-Q8_0.gguf=9000"
    })
    void choosesTheModelAndNoSidecar(String suffix, String listing) throws HubException {
        assertThat(choose(suffix, listing)).isEqualTo(listing.substring(0, listing.indexOf('=')));
    }

    @ParameterizedTest
    @CsvSource({
        ":Q8_0, gpt-oss-20b-MXFP4.gguf=12000 eagle3-gpt-oss-20b-Q8_0.gguf=900, has no Q8_0; it has MXFP4",
        ":F16, x-Q4_0.gguf=5000 x-F16-MTP.gguf=800, has no F16; it has Q4_0",
        "'', mtp-x-Q8_0.gguf=500, (mtp-x-Q8_0.gguf); name the repository of the model itself",
        "'', x-8B-Q4_0.gguf=5000 x-1B-Q4_0.gguf=600, 'specify one: x-8B-Q4_0.gguf, x-1B-Q4_0.gguf'"
    })
    void neverFallsBackToASidecar(String suffix, String listing, String message) {
        assertThatThrownBy(() -> choose(suffix, listing)).hasMessageEndingWith(message);
    }
}
