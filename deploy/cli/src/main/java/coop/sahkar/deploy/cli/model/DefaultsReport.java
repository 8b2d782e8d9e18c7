package coop.sahkar.deploy.cli.model;

import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Describes a model's request defaults.
 *
 * @param model the model's name in commands
 */
record DefaultsReport(String model, ModelDefaultsStatus status) {
    /** The lines for {@code models} and {@code publish}; none if there is nothing to report. */
    List<String> summary() {
        List<String> lines = new ArrayList<>();
        if (!values().isEmpty()) {
            lines.add("defaults " + values());
        }
        if (!fileValues().isEmpty() && !status.containsSettings(ModelDefaults.FILE)) {
            lines.add(
                    "its file recommends %s; adopt that with 'sahkar models defaults %s --file'"
                            .formatted(fileValues(), model));
        }
        if (reasoning() == ReasoningSupport.OPTIONAL
                && !values().values().containsKey(DefaultParameter.ENABLE_THINKING)) {
            lines.add(
                    "%s decides whether it reasons; choose with 'sahkar models defaults %s enable_thinking=on' or off"
                            .formatted(
                                    status.containsSettings(ModelDefaults.AUTO_REASONING)
                                            ? "llama-server's default (on for most templates)"
                                            : "its chat template's default",
                                    model));
        }

        return lines;
    }

    /** The file's keys that never apply. */
    List<String> unapplied() {
        return status.getUnappliedList().stream().map(key -> "not applied: " + key).toList();
    }

    /** The output of {@code models defaults}. */
    String text() {
        Table table = new Table("PARAMETER", "DEFAULT", "SET BY", "IN THE FILE");
        ModelDefaults shown = values().orElse(fileValues());
        for (DefaultParameter parameter : shown.values().keySet()) {
            String name = parameter.wireName();
            table.row(
                    name,
                    status.getValuesOrDefault(name, "-"),
                    status.containsSettings(name)
                            ? "operator"
                            : status.containsValues(name) ? "file" : "-",
                    status.getFileValuesOrDefault(name, "-"));
        }
        StringBuilder text =
                new StringBuilder(
                        values().isEmpty()
                                ? "%s has no defaults; each API uses its own.\n".formatted(model)
                                : "%s uses these values where a request sets none.\n"
                                        .formatted(model));
        text.append(shown.isEmpty() ? "" : "\n" + table);
        List<String> notes = new ArrayList<>(unapplied());
        notes.addAll(summary().stream().skip(values().isEmpty() ? 0 : 1).toList());
        text.append(notes.isEmpty() ? "" : "\n");
        notes.forEach(note -> text.append("%s: %s\n".formatted(model, note)));
        return text.toString();
    }

    /** The fields for {@code --json}. */
    Map<String, Object> fields() {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("defaults", values().toJson());
        fields.put("file_defaults", fileValues().toJson());
        fields.put(
                "uses_file_defaults",
                status.getSettingsOrDefault(ModelDefaults.FILE, "").equals("on"));
        fields.put("reasoning", reasoning() != ReasoningSupport.NONE);
        fields.put("reasoning_optional", reasoning() == ReasoningSupport.OPTIONAL);
        return fields;
    }

    private ReasoningSupport reasoning() {
        return ModelDefaults.reasoningSupport(status.getSettingsMap());
    }

    private ModelDefaults values() {
        return ModelDefaults.of(status.getValuesMap());
    }

    private ModelDefaults fileValues() {
        return ModelDefaults.of(status.getFileValuesMap());
    }
}
