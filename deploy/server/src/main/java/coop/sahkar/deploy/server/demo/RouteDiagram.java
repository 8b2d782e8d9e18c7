package coop.sahkar.deploy.server.demo;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.proto.Span;
import java.util.List;

/** Draws a route of workers as ASCII art. */
final class RouteDiagram {
    private static final String ARROW = " --> ";

    /**
     * One worker in the diagram.
     *
     * @param id the worker id
     * @param pid its process id
     * @param span the layers that it serves
     */
    record Box(String id, long pid, Span span) {}

    private RouteDiagram() {}

    /** Draws a box per worker in layer order, and the arrow that returns tokens to the head. */
    static String draw(List<Box> route) {
        StringBuilder[] lines = new StringBuilder[5];
        for (int i = 0; i < lines.length; i++) {
            lines[i] = new StringBuilder("  ");
        }
        for (int i = 0; i < route.size(); i++) {
            Box box = route.get(i);
            String blocks = "layers " + HumanFormat.blocks(box.span());
            String pid = "pid " + box.pid();
            int inner = Math.max(box.id().length(), Math.max(blocks.length(), pid.length()));
            String edge = "+" + "-".repeat(inner + 2) + "+";
            String gap = i == 0 ? "" : " ".repeat(ARROW.length());
            lines[0].append(gap).append(edge);
            lines[1].append(gap).append(cell(box.id(), inner));
            lines[2].append(i == 0 ? "" : ARROW).append(cell(blocks, inner));
            lines[3].append(gap).append(cell(pid, inner));
            lines[4].append(gap).append(edge);
        }
        int width = lines[0].length();
        String diagram = String.join("\n", lines);
        return route.size() < 2 ? diagram : diagram + "\n" + returnArrow(width);
    }

    private static String cell(String text, int width) {
        return "| " + text + " ".repeat(width - text.length()) + " |";
    }

    private static String returnArrow(int width) {
        String label = " tokens ";
        int dashes = Math.max(0, width - 12 - label.length());
        return "       ^" + "-".repeat(dashes / 2) + label + "-".repeat(dashes - dashes / 2) + "+";
    }
}
