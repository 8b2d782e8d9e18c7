package coop.sahkar.worker.gguf;

import coop.sahkar.proto.Limits;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * All of a model's GGUF but its tensors' data. A model in several files is seen as one: each file
 * begins where the one before ends, and offsets count from the beginning of the first.
 *
 * @param what the file or model, as error messages should call it
 * @param version 2 or 3
 * @param metadata the key-value pairs, which stand in the first file
 * @param metadataOffset where they begin
 * @param tensors in the files' order
 * @param partBytes how long each file is
 */
public record GgufModel(
        String what,
        int version,
        Metadata metadata,
        long metadataOffset,
        List<GgufTensor> tensors,
        List<Long> partBytes) {
    static final String COUNT_KEY = "split.count";
    private static final int FIRST_BYTES = 256 << 10;
    private static final int MORE = 4;

    /** All key-value pairs and tensors that are taken. */
    private static final int MAX_HEADER_BYTES = 2 * Limits.MAX_MANIFEST_BYTES;

    private static final String NUMBER_KEY = "split.no";
    private static final String TENSORS_KEY = "split.tensors.count";

    public GgufModel {
        tensors = List.copyOf(tensors);
        partBytes = List.copyOf(partBytes);
    }

    /** One file's header. */
    record Part(String name, GgufHeader header, long bytes) {}

    /** How many files the model of this header is in. */
    static long parts(GgufHeader header) {
        return header.metadata().whole(COUNT_KEY).orElse(1);
    }

    /**
     * Joins the headers of all files of a model.
     *
     * @param parts in their order
     * @throws GgufException if they are not the parts of one model
     */
    static GgufModel join(String what, List<Part> parts) throws GgufException {
        GgufHeader first = parts.getFirst().header();
        List<GgufTensor> tensors = new ArrayList<>();
        Set<String> names = new HashSet<>();
        long start = 0;
        for (int i = 0; i < parts.size(); i++) {
            Part part = parts.get(i);
            requirePlace(part, i, parts.size());
            for (GgufTensor tensor : part.header().tensors()) {
                if (!names.add(tensor.name())) {
                    throw new GgufException(
                            "%s: the tensor %s stands in an earlier part, too; the parts are not of one model"
                                    .formatted(part.name(), GgufCursor.shown(tensor.name())));
                }
                tensors.add(tensor.movedBy(start));
            }
            start = Math.addExact(start, part.bytes());
        }
        long promised = first.metadata().whole(TENSORS_KEY).orElse(tensors.size());
        if (promised != tensors.size()) {
            throw new GgufException(
                    "%s promises %d tensors, and its parts have %d; fetch them again"
                            .formatted(what, promised, tensors.size()));
        }
        return new GgufModel(
                what,
                first.version(),
                first.metadata(),
                first.metadataOffset(),
                tensors,
                parts.stream().map(Part::bytes).toList());
    }

    /**
     * Gives the first bytes of a file that lies elsewhere.
     *
     * @param <E> how that may fail
     */
    @FunctionalInterface
    public interface PrefixReader<E extends Exception> {
        /**
         * The first {@code bytes} bytes.
         *
         * @param part of which file, from 0
         */
        byte[] first(int part, int bytes) throws E, InterruptedException;
    }

    /**
     * Reads the headers of files that lie elsewhere, and no more of them than it takes.
     *
     * @param what the model, as error messages should call it
     * @param partBytes how long each file is
     */
    public static <E extends Exception> GgufModel read(
            String what, List<Long> partBytes, PrefixReader<E> beginning)
            throws GgufException, E, InterruptedException {
        List<Part> parts = new ArrayList<>();
        for (int i = 0; i < partBytes.size(); i++) {
            String name =
                    partBytes.size() == 1
                            ? what
                            : "part %d of %d of %s".formatted(i + 1, partBytes.size(), what);
            GgufHeader header = header(name, i, partBytes.get(i), beginning);
            parts.add(new Part(name, header, partBytes.get(i)));
            if (i == 0 && parts(header) != partBytes.size()) {
                requirePlace(parts.getFirst(), 0, partBytes.size());
            }
        }
        return join(what, parts);
    }

    private static <E extends Exception> GgufHeader header(
            String name, int part, long fileBytes, PrefixReader<E> beginning)
            throws GgufException, E, InterruptedException {
        for (long bytes = FIRST_BYTES; ; bytes *= MORE) {
            int count = (int) Math.min(fileBytes, Math.min(bytes, MAX_HEADER_BYTES));
            MemorySegment start = MemorySegment.ofArray(beginning.first(part, count));
            try {
                return GgufReader.read(start, fileBytes, name);
            } catch (GgufException e) {
                if (!e.endsEarly() || count == fileBytes || count == MAX_HEADER_BYTES) {
                    throw e;
                }
            }
        }
    }

    private static void requirePlace(Part part, int index, int count) throws GgufException {
        Metadata metadata = part.header().metadata();
        long number = metadata.whole(NUMBER_KEY).orElse(0);
        if (parts(part.header()) != count || number != index) {
            throw new GgufException(
                    "%s says that it is part %d of %d, and stands where part %d of %d should; give the files their own names back"
                            .formatted(
                                    part.name(),
                                    number + 1,
                                    parts(part.header()),
                                    index + 1,
                                    count));
        }
    }

    /** How long all files are together. */
    public long fileBytes() {
        return partBytes.stream().mapToLong(Long::longValue).sum();
    }
}
