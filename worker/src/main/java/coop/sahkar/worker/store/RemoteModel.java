package coop.sahkar.worker.store;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.gguf.DefaultName;
import coop.sahkar.worker.gguf.GgufModel;
import coop.sahkar.worker.gguf.GgufTensor;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorSummary;
import coop.sahkar.worker.hub.HubFile;
import coop.sahkar.worker.hub.HubModel;
import coop.sahkar.worker.web.WebClient;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A model at a hub, of which only the header is kept here. Workers fetch its tensors from there;
 * where the hub lets in only some accounts, this process can pass them on.
 */
public final class RemoteModel implements ModelOrigin {
    /** For hours of reading on a donor's line: a silent hub is asked for some minutes. */
    private static final FetchPolicy PATIENT =
            new FetchPolicy(4, 30_000, 20, 500, 30_000, 300_000, 4);

    private final HubModel found;
    private final PieceFetcher fetcher;
    private final GgufModel model;

    private RemoteModel(HubModel found, PieceFetcher fetcher, GgufModel model) {
        this.found = found;
        this.fetcher = fetcher;
        this.model = model;
    }

    /** Like {@link #open(HubModel, WebClient, Time)}, on the system clock. */
    public static RemoteModel open(HubModel found, WebClient web)
            throws IOException, StoreException, InterruptedException {
        return open(found, web, Time.system());
    }

    /**
     * Reads the model's header.
     *
     * @param web is closed with this
     * @throws StoreException if the hub does not give it
     */
    public static RemoteModel open(HubModel found, WebClient web, Time time)
            throws IOException, StoreException, InterruptedException {
        List<Long> partBytes = found.files().stream().map(HubFile::bytes).toList();
        String name = "hf.co/" + found.repository();
        Source source =
                new HttpSource(
                        found.addresses().getFirst().toString(),
                        partBytes,
                        web,
                        PATIENT.stallMillis(),
                        time);
        PieceFetcher fetcher = new PieceFetcher(name, List.of(source), PATIENT, time);
        try {
            GgufModel model =
                    GgufModel.read(name, partBytes, new HeaderReader(found.files(), fetcher));
            return new RemoteModel(found, fetcher, model);
        } catch (IOException | StoreException | InterruptedException | RuntimeException e) {
            fetcher.close();
            throw e;
        }
    }

    /** Fetches the first bytes of each file, and those that were fetched before not again. */
    private static final class HeaderReader implements GgufModel.PrefixReader<StoreException> {
        private final List<HubFile> files;
        private final PieceFetcher fetcher;
        private final Map<Integer, byte[]> here = new HashMap<>();

        HeaderReader(List<HubFile> files, PieceFetcher fetcher) {
            this.files = files;
            this.fetcher = fetcher;
        }

        @Override
        public byte[] first(int part, int bytes) throws StoreException, InterruptedException {
            long start = files.subList(0, part).stream().mapToLong(HubFile::bytes).sum();
            InMemoryTarget target =
                    InMemoryTarget.of(
                            Piece.FILE + files.get(part).path(),
                            start,
                            bytes,
                            here.getOrDefault(part, new byte[0]));
            try {
                fetcher.fetch(target, new Cancellation());
            } catch (IOException e) {
                throw new StoreException(String.valueOf(e.getMessage()), e);
            }
            here.put(part, target.bytes());
            return target.bytes();
        }
    }

    @Override
    public GgufModel model() {
        return model;
    }

    @Override
    public String fileName() {
        return found.fileName();
    }

    @Override
    public String defaultName() {
        return DefaultName.of(model, fileName(), found.repository().replaceFirst(".*/", ""), "");
    }

    @Override
    public List<TensorSummary> scan(int threads, ProgressListener progress)
            throws IOException, StoreException, InterruptedException {
        AtomicLong done = new AtomicLong();
        long total = model.fileBytes();
        List<DigestTarget> targets = new ArrayList<>();
        long start = 0;
        for (HubFile file : found.files()) {
            String sha256 = file.sha256().isEmpty() ? DigestTarget.UNKNOWN : file.sha256();
            Piece all = new Piece(Piece.FILE + file.path(), start, file.bytes(), sha256);
            targets.add(
                    new DigestTarget(
                            all, tensorsIn(all), more -> progress.at(done.addAndGet(more), total)));
            start += file.bytes();
        }
        new ParallelFetch(fetcher, new Cancellation()).run(List.copyOf(targets));
        Map<String, TensorSummary> summaries = new HashMap<>();
        targets.forEach(target -> summaries.putAll(target.summaries()));
        return model.tensors().stream()
                .map(tensor -> Objects.requireNonNull(summaries.get(tensor.name())))
                .toList();
    }

    private List<GgufTensor> tensorsIn(Piece file) {
        long end = file.offset() + file.bytes();
        return model.tensors().stream()
                .filter(tensor -> tensor.offset() >= file.offset() && tensor.offset() < end)
                .toList();
    }

    @Override
    public List<String> addresses() {
        return List.of(found.addresses().getFirst().toString());
    }

    @Override
    public boolean needed() {
        return found.restricted();
    }

    @Override
    public ServedCatalog serve(String modelId, List<Piece> pieces) {
        return new HubProxyCatalog(modelId, pieces, fetcher);
    }

    @Override
    public void close() {
        fetcher.close();
    }
}
