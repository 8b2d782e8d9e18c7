import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/** Sends rows from four threads with the library's defaults, and prints how many it lost. */
public final class PlainLoop {
    private static final int THREADS = 4;

    private PlainLoop() {}

    /** The arguments are the pool's address, its CA certificate, and the number of rows. */
    public static void main(String[] args) throws InterruptedException {
        try (InferenceClient client =
                        InferenceClient.builder()
                                .pool(args[0])
                                .authority(Path.of(args[1]))
                                .build();
                ExecutorService threads = Executors.newFixedThreadPool(THREADS)) {
            List<Callable<Object>> rows =
                    IntStream.range(0, Integer.parseInt(args[2]))
                            .mapToObj(row -> InferenceRequest.ask("main", "Row " + row))
                            .map(row -> row.with(GenerationOptions.builder().maxTokens(4).build()))
                            .<Callable<Object>>map(row -> () -> client.complete(row))
                            .toList();
            System.out.println(
                    threads.invokeAll(rows).stream()
                            .filter(row -> row.state() != Future.State.SUCCESS)
                            .count());
        }
    }
}
