package coop.sahkar.worker.hub;

import coop.sahkar.worker.gguf.GgufFileName;
import coop.sahkar.worker.gguf.PartName;
import coop.sahkar.worker.gguf.Sidecars;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** The models that a repository's GGUF files are, and which of them is meant. */
final class ModelSelector {
    /** What people take who say nothing, the first that is there. */
    private static final List<String> USUAL =
            List.of(
                    "Q4_K_M",
                    "UD-Q4_K_M",
                    "MXFP4",
                    "MXFP4_MOE",
                    "Q4_K_XL",
                    "UD-Q4_K_XL",
                    "Q4_K_S",
                    "UD-Q4_K_S",
                    "Q4_0",
                    "IQ4_XS",
                    "UD-IQ4_XS",
                    "Q5_K_M",
                    "UD-Q5_K_M",
                    "Q6_K",
                    "UD-Q6_K",
                    "Q8_0",
                    "BF16",
                    "F16",
                    "F32");

    /** One model: its files, in order. */
    record Candidate(String quantization, List<HubFile> files) {
        Candidate {
            files = List.copyOf(files);
        }

        String path() {
            return files.getFirst().path();
        }
    }

    /** Behind all ranks. */
    private static final int MEANT_BY_NOTHING = 9;

    private final HubName name;
    private final List<Candidate> all = new ArrayList<>();
    private final List<Candidate> sidecars = new ArrayList<>();

    /** Sorts a repository's files. */
    ModelSelector(HubName name, List<HubFile> files) {
        this.name = name;
        Map<String, List<HubFile>> parts = new LinkedHashMap<>();
        Map<String, Long> bytes = new TreeMap<>();
        for (HubFile file : files) {
            String path = file.path();
            if (GgufFileName.isGguf(path)) {
                String key = PartName.of(path).map(part -> part.part(1)).orElse(path);
                parts.computeIfAbsent(key, _ -> new ArrayList<>()).add(file);
                bytes.merge(key, file.bytes(), Long::sum);
            }
        }
        Set<String> models = Sidecars.models(bytes);
        parts.forEach((path, own) ->
                (models.contains(path) ? all : sidecars)
                        .add(new Candidate(GgufFileName.quantization(path), own)));
    }

    /** Whether the repository has no GGUF file at all. */
    boolean none() {
        return all.isEmpty() && sidecars.isEmpty();
    }

    /**
     * The one that is meant.
     *
     * @throws HubException if that is none, or more than one; it lists those there are
     */
    Candidate chosen() throws HubException {
        for (Candidate sidecar : sidecars) {
            if (sidecar.path().equalsIgnoreCase(name.path())) {
                return complete(sidecar); // Named explicitly: its header decides.
            }
        }
        if (all.isEmpty()) {
            throw new HubException(
                    "hf.co/%s has only draft models, projectors or importance matrices (%s); name the repository of the model itself"
                            .formatted(name.repository(), paths(sidecars)));
        }
        List<Candidate> fitting = name.path().isEmpty() ? all : underPath();
        if (!name.quantization().isEmpty()) {
            fitting = quantized(fitting, name.quantization());
        }
        if (fitting.size() > 1) {
            fitting = withoutVariants(usual(fitting));
        }
        if (fitting.size() > 1) {
            throw new HubException(
                    "hf.co/%s has several such models; name one: %s"
                            .formatted(name.repository(), paths(fitting)));
        }
        return complete(fitting.getFirst());
    }

    private List<Candidate> underPath() throws HubException {
        String path = name.path();
        String first = PartName.of(path).map(part -> part.part(1)).orElse(path);
        List<Candidate> found =
                all.stream()
                        .filter(one ->
                                one.path().equalsIgnoreCase(path)
                                        || PartName.of(one.path())
                                                .map(part -> part.part(1).equalsIgnoreCase(first))
                                                .orElse(false)
                                        || one.path().startsWith(path + "/"))
                        .toList();
        if (found.isEmpty()) {
            found = called(all, path);
        }
        if (found.isEmpty()) {
            throw new HubException(
                    "hf.co/%s has no GGUF file %s; it has %s"
                            .formatted(name.repository(), path, paths(all)));
        }
        return found;
    }

    private List<Candidate> quantized(List<Candidate> among, String wanted) throws HubException {
        List<Candidate> found = called(among, wanted);
        if (!found.isEmpty()) {
            return found;
        }
        throw new HubException(
                "hf.co/%s has no %s; it has %s"
                        .formatted(name.repository(), wanted, quantizations(among)));
    }

    /** Those that a word means: {@code q4_k_m}, {@code Q4}, or a file's name. */
    private static List<Candidate> called(List<Candidate> among, String word) {
        String asked = plain(word);
        TreeMap<Integer, List<Candidate>> ranked = new TreeMap<>();
        for (Candidate one : among) {
            ranked.computeIfAbsent(rank(one, asked), _ -> new ArrayList<>()).add(one);
        }
        ranked.remove(MEANT_BY_NOTHING);
        return ranked.isEmpty() ? List.of() : ranked.firstEntry().getValue();
    }

    /** How well a word says which one is meant, best first. */
    private static int rank(Candidate one, String asked) {
        String label = plain(one.quantization());
        if (asked.isEmpty()) {
            return MEANT_BY_NOTHING;
        }
        return label.equals(asked)
                ? 0
                : label.equals("UD" + asked)
                        ? 1
                        : plain(one.path()).equals(asked)
                                ? 2
                                : label.replaceFirst("^UD", "").startsWith(asked)
                                                || label.startsWith(asked)
                                        ? 3
                                        : MEANT_BY_NOTHING;
    }

    /** Letters and digits, which people set apart in many ways. */
    private static String plain(String name) {
        return name.toUpperCase(Locale.ROOT)
                .replaceFirst("\\.GGUF$", "")
                .replaceAll("[^A-Z0-9]", "")
                .replaceFirst("^FP(?=\\d)", "F");
    }

    private static List<Candidate> usual(List<Candidate> among) {
        for (String label : USUAL) {
            List<Candidate> found =
                    among.stream().filter(one -> one.quantization().equals(label)).toList();
            if (!found.isEmpty()) {
                return found;
            }
        }
        return among;
    }

    /** Prefers {@code X-Q4_K_M.gguf} to {@code X-Q4_K_M-imatrix.gguf} and the like. */
    private static List<Candidate> withoutVariants(List<Candidate> among) {
        List<Candidate> plain =
                among.stream().filter(one -> !Sidecars.hasKeyword(one.path())).toList();
        return plain.isEmpty() ? among : plain;
    }

    private static String quantizations(List<Candidate> among) {
        List<String> labels =
                among.stream()
                        .map(one -> one.quantization().isEmpty() ? one.path() : one.quantization())
                        .distinct()
                        .toList();
        return String.join(", ", labels);
    }

    private static String paths(List<Candidate> among) {
        return String.join(", ", among.stream().map(Candidate::path).toList());
    }

    /** Its files in order, none missing. */
    private static Candidate complete(Candidate choice) throws HubException {
        Optional<PartName> part = PartName.of(choice.path());
        if (part.isEmpty()) {
            return choice;
        }
        List<HubFile> ordered = new ArrayList<>();
        List<String> missing = new ArrayList<>();
        for (String path : part.get().all()) {
            choice.files().stream()
                    .filter(file -> file.path().equalsIgnoreCase(path))
                    .findFirst()
                    .ifPresentOrElse(ordered::add, () -> missing.add(path));
        }
        if (!missing.isEmpty()) {
            throw new HubException(
                    "the model lacks files at the hub: %s; take another"
                            .formatted(String.join(", ", missing)));
        }
        return new Candidate(choice.quantization(), ordered);
    }
}
