import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.ListModelsReply;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.Started;
import io.grpc.Context;
import io.grpc.Contexts;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/**
 * The part of {@code .ci/compatibility} that runs programs. Each one is compiled against the
 * baseline release and against the served jars, and then runs with the served jars against a fake
 * coordinator. Class loaders stand for the applications' class paths.
 *
 * <p>Arguments: the served jars as a class path, the directory of the older libraries, a scratch
 * directory, and the directory of the baseline's jars.
 */
public final class ReleasedPrograms {
    private static final Path SOURCES = Path.of("deploy/src/test/library/released");

    /** Only catches a hang. */
    private static final int TIMEOUT_MINUTES = 3;

    /** The third-party libraries that an application has. */
    private enum Libraries {
        NONE,
        OF_RELEASE,
        OLDER
    }

    private static final Map<Libraries, List<String>> PROGRAMS =
            Map.of(
                    Libraries.NONE,
                    List.of("Requests", "Records"),
                    Libraries.OF_RELEASE,
                    List.of(
                            "GrpcCaller",
                            "MessageInterceptor",
                            "CredentialsInterceptor",
                            "Jackson3Records"),
                    Libraries.OLDER,
                    List.of("GrpcCaller", "CredentialsInterceptor", "Jackson2Records"));

    private final List<Path> served;
    private final List<Path> older;
    private final Path scratch;
    private final String address;

    /** By the file names of the libraries, since loading gRPC is most of a program's time. */
    private final Map<List<Path>, ClassLoader> loaders = new HashMap<>();

    private boolean failed;

    private ReleasedPrograms(List<Path> served, List<Path> older, Path scratch, String address) {
        this.served = served;
        this.older = older;
        this.scratch = scratch;
        this.address = address;
    }

    public static void main(String[] args) throws Exception {
        Logger.getLogger("").setLevel(Level.WARNING);
        Server coordinator = FakeCoordinator.start();
        ReleasedPrograms check =
                new ReleasedPrograms(
                        Stream.of(args[0].split(":")).map(Path::of).toList(),
                        jars(Path.of(args[1])),
                        Path.of(args[2]),
                        "127.0.0.1:" + coordinator.getPort());
        Path baseline = Path.of(args[3]);
        Map<Boolean, List<Path>> jars =
                jars(baseline).stream()
                        .collect(Collectors.partitioningBy(ReleasedPrograms::isSahkar));
        check.check("release " + baseline.getFileName(), jars.get(true), jars.get(false));
        check.check("the served jars", check.served, jars.get(false));
        System.exit(check.failed ? 1 : 0);
    }

    private void check(String api, List<Path> own, List<Path> ofRelease)
            throws IOException, InterruptedException {
        int passed = 0;
        for (Libraries kind : Libraries.values()) {
            List<Path> libraries =
                    switch (kind) {
                        case NONE -> List.of();
                        case OF_RELEASE -> ofRelease;
                        case OLDER -> older;
                    };
            List<String> names = PROGRAMS.get(kind);
            Path classes = Files.createTempDirectory(scratch, "programs");
            if (!compile(names, concat(own, libraries), classes)) {
                fail("%s no longer compile against %s.".formatted(names, api));
                continue;
            }
            for (String name : names) {
                try {
                    run(name, classes, libraries);
                    passed++;
                } catch (ExecutionException | TimeoutException e) {
                    Throwable cause =
                            e.getCause() instanceof InvocationTargetException thrown
                                    ? thrown.getCause()
                                    : e;
                    fail(
                            "%s, compiled against %s, fails with the served jars (libraries: %s): %s"
                                    .formatted(name, api, kind, cause));
                    Stream.of(cause.getStackTrace())
                            .filter(frame -> frame.getClassName().equals(name))
                            .forEach(frame -> System.err.println("    at " + frame));
                }
            }
        }
        int total = PROGRAMS.values().stream().mapToInt(List::size).sum();
        System.out.printf("%d of %d programs compiled against %s work.%n", passed, total, api);
    }

    private void fail(String message) {
        System.err.println(message);
        failed = true;
    }

    private static boolean compile(List<String> names, List<Path> classPath, Path classes) {
        List<String> arguments =
                new ArrayList<>(List.of("--release", "17", "-proc:none", "-Xlint:none", "-d"));
        arguments.add(classes.toString());
        arguments.add("-cp");
        arguments.add(classPath.stream().map(Path::toString).collect(Collectors.joining(":")));
        names.forEach(name -> arguments.add(SOURCES.resolve(name + ".java").toString()));
        return ToolProvider.getSystemJavaCompiler()
                        .run(null, null, null, arguments.toArray(String[]::new))
                == 0;
    }

    private void run(String name, Path classes, List<Path> libraries)
            throws IOException, InterruptedException, ExecutionException, TimeoutException {
        List<Path> key = libraries.stream().map(Path::getFileName).toList();
        if (!loaders.containsKey(key)) {
            loaders.put(
                    key, loader(concat(served, libraries), ClassLoader.getPlatformClassLoader()));
        }
        ClassLoader loader = loader(List.of(classes), loaders.get(key));
        loader.setDefaultAssertionStatus(true); // the programs check their results with assert
        Object arguments = new String[] {address};
        FutureTask<Object> main =
                new FutureTask<>(() ->
                        loader.loadClass(name)
                                .getMethod("main", String[].class)
                                .invoke(null, arguments));
        Thread thread = new Thread(main, name);
        thread.setContextClassLoader(loader);
        thread.start();
        main.get(TIMEOUT_MINUTES, TimeUnit.MINUTES);
    }

    private static ClassLoader loader(List<Path> classPath, ClassLoader parent) throws IOException {
        List<URL> urls = new ArrayList<>();
        for (Path entry : classPath) {
            urls.add(entry.toUri().toURL());
        }
        return new URLClassLoader(urls.toArray(URL[]::new), parent);
    }

    private static List<Path> jars(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.sorted().toList();
        }
    }

    private static boolean isSahkar(Path jar) {
        return jar.getFileName().toString().startsWith("sahkar-");
    }

    private static List<Path> concat(List<Path> first, List<Path> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }

    /** Its model "echo" repeats the last message, and "private" does so for the API key "key". */
    private static final class FakeCoordinator extends GenerationGrpc.GenerationImplBase
            implements ServerInterceptor {
        private static final Context.Key<String> AUTHORIZATION = Context.key("authorization");

        static Server start() throws IOException {
            FakeCoordinator generation = new FakeCoordinator();
            return NettyServerBuilder.forAddress(
                            new InetSocketAddress(InetAddress.getByName("127.0.0.1"), 0))
                    .addService(generation)
                    .addService(
                            new ModelsGrpc.ModelsImplBase() {
                                @Override
                                public void list(
                                        ListModelsRequest request,
                                        StreamObserver<ListModelsReply> out) {
                                    out.onNext(ListModelsReply.getDefaultInstance());
                                    out.onCompleted();
                                }
                            })
                    .intercept(generation)
                    .build()
                    .start();
        }

        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            String value =
                    headers.get(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER));
            return Contexts.interceptCall(
                    Context.current().withValue(AUTHORIZATION, value), call, headers, next);
        }

        @Override
        public void generate(GenerateRequest request, StreamObserver<GenerationEvent> out) {
            boolean hasKey = "Bearer key".equals(AUTHORIZATION.get());
            if (!request.getModel().equals(hasKey ? "private" : "echo")) {
                out.onError(Status.NOT_FOUND.withDescription("no such model").asException());
                return;
            }
            String text = request.getChat().getMessagesList().getLast().getContent();
            var started =
                    Started.newBuilder().setRequestId("1").setModelId("echo").setPromptTokens(1);
            var delta = Delta.newBuilder().setPosition(1).addTokens(1).setText(text);
            var finished =
                    Finished.newBuilder()
                            .setReason(FinishReason.FINISH_REASON_STOP)
                            .setCompletionTokens(1);
            out.onNext(GenerationEvent.newBuilder().setStarted(started).build());
            out.onNext(GenerationEvent.newBuilder().setDelta(delta).build());
            out.onNext(GenerationEvent.newBuilder().setFinished(finished).build());
            out.onCompleted();
        }
    }
}
