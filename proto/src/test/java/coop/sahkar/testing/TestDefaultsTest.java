package coop.sahkar.testing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.util.Iterator;
import java.util.List;
import org.junit.jupiter.api.Test;

class TestDefaultsTest {
    @Test
    void aWaitContinuesWhileItsElementIsMissing() {
        Iterator<List<String>> polls = List.of(List.<String>of(), List.of("ready")).iterator();
        await().until(() -> polls.next().iterator().next().equals("ready"));
        assertThat(polls.hasNext()).isFalse();
    }

    @Test
    void anyOtherExceptionEndsTheWait() {
        assertThatThrownBy(() -> await().until(() -> Integer.parseInt("ready") > 0))
                .isInstanceOf(NumberFormatException.class);
    }
}
