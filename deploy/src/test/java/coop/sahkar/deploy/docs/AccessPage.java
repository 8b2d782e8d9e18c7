package coop.sahkar.deploy.docs;

import coop.sahkar.coordinator.gateway.access.AccessTable;
import coop.sahkar.coordinator.gateway.access.Operation;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Generates the tables of {@code docs/internals/access.md} from the {@link AccessTable}. */
final class AccessPage {
    private static final String HEADER =
            """
            | operation | HTTP | gRPC | who may call it | a visitor sees | reason | runs on |
            |---|---|---|---|---|---|---|
            """;

    private AccessPage() {}

    static String tables() {
        StringBuilder text = new StringBuilder();
        for (AccessTable.Section section : AccessTable.SECTIONS) {
            text.append("\n## ").append(section.title()).append("\n\n").append(HEADER);
            section.operations().forEach(operation -> text.append(row(operation)));
        }
        return text.toString();
    }

    private static String row(Operation operation) {
        return Stream.of(
                        operation.title(),
                        code(operation.routes().stream().map(Operation.Route::toString)),
                        code(
                                operation.grpcMethods().stream()
                                        .map(method ->
                                                method.getFullMethodName()
                                                        .replace("sahkar.v1.", ""))),
                        operation.permission().description(),
                        operation.permission().admitsVisitors()
                                ? operation.visitors().description()
                                : "",
                        operation.reason().description(),
                        operation.location().description())
                .collect(Collectors.joining(" | ", "| ", " |\n"));
    }

    private static String code(Stream<String> names) {
        return names.map(name -> "`" + name + "`").collect(Collectors.joining(", "));
    }
}
