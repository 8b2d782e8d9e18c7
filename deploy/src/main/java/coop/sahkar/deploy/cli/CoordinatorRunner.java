package coop.sahkar.deploy.cli;

import coop.sahkar.coordinator.BackupLoop;
import coop.sahkar.coordinator.BackupStore;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorException;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.Identity;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.GatewayException;
import coop.sahkar.coordinator.gateway.GatewayOptions;
import coop.sahkar.coordinator.identity.CaBootstrap;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.coordinator.state.LogBrokenException;
import coop.sahkar.coordinator.state.RemovedException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.Role;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Runs a coordinator and its gateway, from the first start to the end. */
final class CoordinatorRunner {
    private static final Executor FAREWELL = CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS);

    /** A member of a group waits for the others, which may be started by hand. */
    private static final int MAJORITY_MILLIS = 10 * 60_000;

    @Mixin private DataOptions data = new DataOptions();
    @Mixin private ExposeOption expose = new ExposeOption();
    @Mixin private TimeoutOption timeouts = new TimeoutOption();

    @Option(
            names = "--listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description = {
                "Where workers and clients connect (gRPC and HTTP on one port); port 0 picks one.",
                "Default: as at the last start, at first 127.0.0.1:"
                        + GatewayOptions.DEFAULT_PORT
                        + ", this machine only."
            })
    private @Nullable Endpoint listen;

    @Option(
            names = "--raft-listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description = {
                "Where coordinators keep their common log, reachable for the others; port 0 picks one at the first start.",
                "Default: as at the last start, at first 127.0.0.1:"
                        + CoordinatorOptions.DEFAULT_RAFT_PORT
                        + "."
            })
    private @Nullable Endpoint raft;

    @Option(
            names = "--advertise",
            paramLabel = "HOST:PORT",
            split = ",",
            description =
                    "Where workers, clients and other coordinators reach this one's gateway. Default: as at the last start if --listen is, else --listen, under the machine's own name for 0.0.0.0.")
    private List<String> advertised = List.of();

    @Option(
            names = "--id",
            paramLabel = "NAME",
            description =
                    "Names it in the pool. Default: as at the first start; then 'coordinator', or one that is drawn when it joins.")
    private @Nullable String id;

    @Option(
            names = "--host",
            paramLabel = "NAME",
            split = ",",
            description =
                    "Names and addresses that stand in its certificate, for browsers and other programs that look at them. Default: those of --listen and --advertise, and localhost. Counts when it gets its first certificate.")
    private List<String> hosts = List.of();

    @Option(
            names = "--no-cors",
            description = "Do not let web pages of other origins call the API from a browser.")
    private boolean noCors;

    @Option(
            names = "--cors-origin",
            paramLabel = "ORIGIN",
            split = ",",
            description =
                    "Let only pages of these origins call the API from a browser, such as"
                            + " https://example.org. Default: those of any.")
    private List<String> corsOrigins = List.of(GatewayOptions.ANY_ORIGIN);

    @Option(
            names = "--model-alias",
            paramLabel = "NAME=MODEL",
            split = ",",
            description =
                    "Let callers have a model of the pool by another name, too, such as"
                            + " 'claude-*=qwen3-8b-q8_0'; * stands for anything.")
    private Map<String, String> modelAliases = new LinkedHashMap<>();

    @Option(
            names = "--no-route-headers",
            description = "Do not tell in x-sahkar-* headers which workers an answer came from.")
    private boolean noRouteHeaders;

    @Option(
            names = "--visitors-see",
            paramLabel = "nothing|pool|names",
            defaultValue = "pool",
            description = {
                "What who shows no API key may see of the pool, in a browser and at /v1/pool: nothing, models and machines by labels, or machines by their names. Default: ${DEFAULT-VALUE}."
            })
    private PageVisibility visitors = PageVisibility.POOL;

    @Option(
            names = "--backup",
            paramLabel = "DIR",
            description = {
                "Keep a backup of each day there, and the last seven. 'off' makes none.",
                "Default: the folder backups beside the coordinator's data."
            })
    private @Nullable Path backup;

    @Option(
            names = "--backup-command",
            paramLabel = "LINE",
            defaultValue = "",
            description =
                    "Run this with /bin/sh for each backup, to take it off the machine: it reads the backup, and SAHKAR_BACKUP names its file.")
    private String backupCommand = "";

    @Option(
            names = "--publish-from",
            paramLabel = "DIR",
            split = ",",
            description =
                    "Let operators publish the GGUF files of this folder from their browser, as they can a hub's models. Links in it are not followed. Default: no files.")
    private List<Path> publishFrom = List.of();

    @Option(
            names = "--exit-with-parent",
            hidden = true,
            description = "End when standard input does; for programs that start coordinators.")
    private boolean exitWithParent;

    /** Its clock, with the timeout factor of the command line. */
    Time time() {
        return timeouts.time();
    }

    /** Where its data folder is, or will be. */
    Path place() {
        return data.place("coordinator");
    }

    /**
     * Checks that its data are of no pool that it began and is alone in: it would go on with that
     * one, and whoever wanted it to join another would take it for joined.
     */
    void refuseOwnPool() {
        boolean alone =
                LastKnownMembership.read(place()).map(LastKnownMembership::alone).orElse(true);
        Identity.read(place())
                .filter(known -> alone && !known.joined())
                .ifPresent(known -> {
                    throw new CommandFailure(
                            ExitCode.FAILED,
                            "%s holds a pool of its own, which coordinator %s began; to join another, name a new folder with --data, or move that one away."
                                    .formatted(place(), known.id()));
                });
    }

    /**
     * Checks where it is to listen, before anything is made that would have to be undone.
     *
     * @param encrypted whether it will have a certificate
     * @throws CommandFailure which says what to choose instead
     */
    private void checkPlaces(boolean encrypted) {
        SavedAddresses addresses = addresses();
        Endpoint log = raft(LastKnownMembership.read(place()));
        expose.check(addresses, encrypted);
        expose.check(List.of(log), encrypted);
        List<String> taken =
                Stream.of(addresses.listen(), log).flatMap(at -> at.obstacle().stream()).toList();
        if (!taken.isEmpty() && !Coordinator.runsIn(place())) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "A coordinator cannot listen at %s: stop what does, or choose other ports with --listen and --raft-listen."
                            .formatted(String.join(" and ", taken)));
        }
    }

    /** Founds a co-operative in its data folder. */
    void found(String name, String newId, Consumer<String> note) {
        checkPlaces(true);
        try {
            NodeFolder made =
                    CaBootstrap.found(
                            place(), name, id(newId), hosts(), System.currentTimeMillis());
            note.accept(
                    "Co-operative '%s' is founded. Whoever can read %s can make members; %s is for everyone."
                            .formatted(name, made.path(), made.publicCertificate()));
        } catch (IdentityException e) {
            throw NodeMembership.failure(e);
        }
    }

    /**
     * Joins a co-operative with a token, unless it has done so before.
     *
     * @param token null for none
     */
    void join(@Nullable JoinToken token, String newId, Consumer<String> note) {
        if (token == null || NodeMembership.in(place()).present()) {
            return;
        }
        checkPlaces(true);
        if (token.role() != Role.COORDINATOR) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The token is for a %s, not for a coordinator.".formatted(token.role().word()));
        }
        try {
            Credentials joined =
                    new Joining(NodeFolder.in(place()), timeouts.time())
                            .join(token, id(newId), hosts());
            note.accept("Joined '%s' as %s".formatted(joined.name().coop(), joined.name()));
        } catch (IdentityException e) {
            throw NodeMembership.failure(e);
        }
    }

    /** As the command line says, or its data, or its certificate. */
    private String id(String newId) {
        if (id != null) {
            return id;
        }
        return Identity.read(place())
                .map(Identity::id)
                .or(() -> NodeMembership.in(place()).credentials().map(own -> own.name().id()))
                .orElse(newId);
    }

    private List<String> hosts() {
        if (!hosts.isEmpty()) {
            return hosts;
        }
        Set<String> all = new LinkedHashSet<>();
        SavedAddresses addresses = addresses();
        all.add(addresses.listen().advertised().host());
        addresses.advertised().forEach(at -> all.add(Endpoint.parse(at).host()));
        all.addAll(List.of("127.0.0.1", "localhost"));
        return List.copyOf(all);
    }

    /**
     * Runs until it is told to end.
     *
     * @param newId what it is called where neither the command line nor its data say so
     * @param joinThrough a gateway of the pool to join; null when it begins one or goes on
     */
    int run(String newId, @Nullable String joinThrough, PrintWriter out, Consumer<String> note)
            throws InterruptedException {
        if (exitWithParent) {
            ParentMonitor.start();
        }
        Time time = timeouts.time();
        NodeMembership own = NodeMembership.in(place());
        List<String> origins = noCors ? List.of() : origins(note);
        SavedAddresses addresses = addresses();
        Endpoint at = addresses.listen();
        checkPlaces(own.present());
        Path folder = data.folder("coordinator");
        note.accept("coordinator: starting at %s, with its data in %s ...".formatted(at, folder));
        try (ResourceScope lifetime = new ResourceScope()) {
            CoordinatorOptions options = options(folder, addresses, newId, joinThrough);
            Logging.alsoTo(data.folder("logs"), "coordinator");
            if (options.startTimeoutMillis() == MAJORITY_MILLIS) {
                note.accept("waiting for a majority of the coordinators ...");
            }
            Coordinator coordinator = lifetime.add(Coordinator.start(options, time));
            GatewayOptions door =
                    GatewayOptions.defaults()
                            .at(at.host(), at.port())
                            .withCors(origins)
                            .withRoutesTold(!noRouteHeaders)
                            .withAliases(modelAliases)
                            .withVisitors(visitors);
            LocalOperatorTools tools =
                    new LocalOperatorTools(coordinator, data.place(""), backups(), publishFrom);
            Gateway gateway = lifetime.add(Gateway.start(coordinator, door, tools));
            addresses.at(gateway.port()).write(folder);
            String reached = own(addresses, gateway);
            tools.opened(new Endpoint(at.host(), gateway.port()), Endpoint.parse(reached).host());
            coordinator.announce(reached, !addresses.advertised().isEmpty());
            backUp(lifetime, coordinator);
            out.println("Coordinator '%s' is ready at %s".formatted(options.id(), gateway.url()));
            out.println("  OpenAI API   %s/v1".formatted(gateway.url()));
            out.println("  Ollama API   %s".formatted(gateway.url()));
            if (own.present()) {
                out.println("  encryption   %s".formatted(own.described()));
            }
            out.println("  data         %s".formatted(folder));
            out.flush();
            awaitEnd(lifetime, coordinator, note);
        } catch (CoordinatorException | GatewayException e) {
            throw new CommandFailure(code(e.getCause()), String.valueOf(e.getMessage()), e);
        }
        return ExitCode.OK;
    }

    /** Browsers name an origin without a path, and in small letters. */
    private List<String> origins(Consumer<String> note) {
        return corsOrigins.stream().map(written -> origin(written, note)).toList();
    }

    static String origin(String written, Consumer<String> note) {
        String origin = written.strip().replaceFirst("/+$", "").toLowerCase(Locale.ROOT);
        boolean named = origin.matches("null|[a-z][a-z0-9+.-]*://[^/]+");
        if (!named && !origin.equals(GatewayOptions.ANY_ORIGIN)) {
            note.accept(
                    "--cors-origin: '%s' is no origin such as https://example.org; no browser names it."
                            .formatted(written));
        }
        return origin;
    }

    private static int code(@Nullable Throwable cause) {
        return switch (cause) {
            case LogBrokenException _ -> ExitCode.LOG_FAILED;
            case RemovedException _ -> ExitCode.REMOVED;
            case null, default -> ExitCode.FAILED;
        };
    }

    private void backUp(ResourceScope lifetime, Coordinator coordinator) {
        if (backup != null && backup.toString().equalsIgnoreCase("off")) {
            return;
        }
        BackupStore kept = new BackupStore(backups());
        BackupLoop loop =
                new BackupLoop(
                        kept,
                        backupCommand,
                        () -> PoolBackup.write(coordinator.pool().state()),
                        coordinator.time());
        var _ = lifetime.add(loop.start());
    }

    private Path backups() {
        return backup == null ? data.place("backups") : backup;
    }

    /** Where others reach the gateway. */
    private static String own(SavedAddresses addresses, Gateway gateway) {
        return addresses.advertised().isEmpty()
                ? new Endpoint(addresses.listen().advertised().host(), gateway.port()).toString()
                : addresses.advertised().getFirst();
    }

    /**
     * Waits until Ctrl-C, or until the log fails: then those who wait for it hear so before the
     * gateway closes.
     */
    private static void awaitEnd(
            ResourceScope lifetime, Coordinator coordinator, Consumer<String> note)
            throws InterruptedException {
        CompletableFuture<String> failed = coordinator.logFailure();
        CompletableFuture<String> removed = coordinator.removed();
        var _ = CompletableFuture.anyOf(failed, removed).thenRunAsync(lifetime::end, FAREWELL);
        lifetime.await();
        if (removed.isDone()) {
            note.accept("Ended: %s.".formatted(removed.join()));
        } else if (failed.isDone()) {
            throw new CommandFailure(ExitCode.LOG_FAILED, "Ended: %s.".formatted(failed.join()));
        }
    }

    private SavedAddresses addresses() {
        return SavedAddresses.of(
                place(),
                listen,
                advertised,
                new Endpoint("127.0.0.1", GatewayOptions.DEFAULT_PORT));
    }

    private CoordinatorOptions options(
            Path folder, SavedAddresses addresses, String newId, @Nullable String joinThrough) {
        Optional<LastKnownMembership> before = LastKnownMembership.read(folder);
        Endpoint log = raft(before);
        List<String> gateways =
                addresses.advertised().isEmpty() && addresses.listen().port() != 0
                        ? List.of(addresses.listen().advertised().toString())
                        : addresses.advertised();
        CoordinatorOptions options =
                CoordinatorOptions.single(id(newId), folder)
                        .withRaft(log.host(), log.port())
                        .withAdvertised(gateways);
        if (joinThrough != null) {
            options = options.joining(joinThrough);
        }
        boolean waits = before.map(place -> !place.alone()).orElse(false);
        return waits ? options.withStartTimeout(MAJORITY_MILLIS) : options;
    }

    private Endpoint raft(Optional<LastKnownMembership> before) {
        Endpoint wanted = raft;
        if (before.isPresent() && (wanted == null || wanted.port() == 0)) {
            return Endpoint.parse(before.get().raft());
        }
        return wanted == null
                ? new Endpoint("127.0.0.1", CoordinatorOptions.DEFAULT_RAFT_PORT)
                : wanted;
    }
}
