package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.ModelDefaultsStatus;
import org.junit.jupiter.api.Test;

class DefaultsReportTest {
    @Test
    void aModelFromBeforeTheUpgradeIsOfferedItsFilesValuesUntilAnOperatorDecides() {
        ModelDefaultsStatus.Builder status =
                ModelDefaultsStatus.newBuilder().putFileValues("top_k", "1");
        assertThat(new DefaultsReport("old", status.build()).summary())
                .containsExactly(
                        "its file recommends top_k=1; adopt that with 'sahkar models defaults old --file'");

        assertThat(new DefaultsReport("old", status.putSettings("file", "off").build()).summary())
                .isEmpty();
    }
}
