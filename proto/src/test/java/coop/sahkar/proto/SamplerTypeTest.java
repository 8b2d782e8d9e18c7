package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.v1.SamplingMessage;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class SamplerTypeTest {
    @ParameterizedTest
    @EnumSource
    void aParameterHasAFieldOfItsOwnAndItsRangeIsChecked(Parameter parameter) {
        SamplingMessage.Builder sampling = defaults();
        parameter.set(sampling, parameter.max());
        for (Parameter other : Parameter.values()) {
            assertThat(other.get(sampling))
                    .isEqualTo(other == parameter ? other.max() : other.defaultValue());
        }
        assertThat(SamplingRanges.check(sampling.build())).isEmpty();

        parameter.set(sampling, 2 * parameter.max());

        assertThat(SamplingRanges.check(sampling.build()).map(Problem::field))
                .contains(parameter.wireName());
    }

    @ParameterizedTest
    @EnumSource
    void aSamplerIsOffByDefaultAndEachOfItsSwitchesTurnsItOn(SamplerType type) {
        assertThat(type.isOn(defaults())).isFalse();
        assertThat(type.switches())
                .isNotEmpty()
                .allSatisfy(parameter -> {
                    SamplingMessage.Builder sampling = defaults();
                    parameter.set(sampling, parameter.max() / 2);
                    assertThat(SamplerType.values())
                            .filteredOn(one -> one.isOn(sampling))
                            .containsExactly(type);
                });
    }

    private static SamplingMessage.Builder defaults() {
        SamplingMessage.Builder sampling = SamplingMessage.newBuilder();
        for (Parameter parameter : Parameter.values()) {
            parameter.set(sampling, parameter.defaultValue());
        }
        return sampling;
    }
}
