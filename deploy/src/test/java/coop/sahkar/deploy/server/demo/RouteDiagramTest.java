package coop.sahkar.deploy.server.demo;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Span;
import java.util.List;
import org.junit.jupiter.api.Test;

class RouteDiagramTest {

    @Test
    void drawsTheChainAndTheReturnPath() {
        String picture =
                RouteDiagram.draw(
                        List.of(
                                new RouteDiagram.Box("worker-1", 101, new Span(0, 2)),
                                new RouteDiagram.Box("worker-2", 102, new Span(2, 6))));
        assertThat(picture.lines())
                .startsWith(
                        "  +------------+     +------------+",
                        "  | worker-1   |     | worker-2   |",
                        "  | layers 0-1 | --> | layers 2-5 |",
                        "  | pid 101    |     | pid 102    |",
                        "  +------------+     +------------+")
                .last()
                .asString()
                .contains("^-", " tokens ", "-+")
                .hasSizeLessThan(35);
    }

    @Test
    void oneWorkerNeedsNoReturnPath() {
        assertThat(RouteDiagram.draw(List.of(new RouteDiagram.Box("worker-1", 1, new Span(0, 6)))))
                .contains("layers 0-5")
                .doesNotContain("tokens");
    }
}
