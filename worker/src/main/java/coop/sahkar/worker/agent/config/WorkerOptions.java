package coop.sahkar.worker.agent.config;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.worker.external.EngineOptions;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A worker's resources and network settings. {@link #builder} starts from the defaults.
 *
 * @param name the worker's id; null for the one in the data directory, generated at the first start
 * @param data the directory for the id, shards and measurements
 * @param coordinators {@code host:port} addresses; any one that responds announces the others
 * @param bindHost the listen address
 * @param port the listen port; 0 picks a free one
 * @param advertisedHost the host that other workers connect to
 * @param memoryBytes the memory lent for weights, KV cache and buffers
 * @param diskBytes the disk space lent; {@link #DEFAULT_DISK} lets it follow the lent memory
 * @param logDiskBytes disk space for the hidden states of running sessions; 0 keeps them in memory
 * @param cacheDiskBytes disk space for cached chats, if the pool allows it; 0 for none
 * @param vramBytes the most GPU memory to use
 * @param uploadBytesPerSecond the upload limit; 0 for none
 * @param threads the number of compute threads
 * @param codecs hidden state codecs in order of preference; if empty, F32 on this machine and F16
 *     otherwise
 * @param libraryDirectory the directory of a llama.cpp release; null for the bundled one
 * @param home the directory of the unpacked distribution; null if there is none
 * @param gpu the GPU offload setting
 * @param dedicatedProcess whether the process runs only this worker and may restart itself
 * @param decodeBytesPerSecond the speed to declare; 0 to measure it
 * @param metrics the address for Prometheus metrics; null disables them
 * @param software this program's version
 * @param relayMode whether connections are relayed through coordinators
 * @param portMapping whether the router may be asked to forward a port for direct links
 * @param machineName the display name; empty for none
 * @param owner the ledger account that receives the earnings; empty for the worker's own account
 * @param joinToken a token for joining a co-operative at startup; null if the worker has joined or
 *     uses plaintext
 * @param engine the external engine that the worker lends instead of memory and GPUs
 */
public record WorkerOptions(
        @Nullable String name,
        Path data,
        List<String> coordinators,
        String bindHost,
        int port,
        String advertisedHost,
        long memoryBytes,
        long diskBytes,
        long logDiskBytes,
        long cacheDiskBytes,
        long vramBytes,
        long uploadBytesPerSecond,
        int threads,
        List<HiddenCodec> codecs,
        @Nullable Path libraryDirectory,
        @Nullable Path home,
        GpuOffload gpu,
        boolean dedicatedProcess,
        long decodeBytesPerSecond,
        @Nullable InetSocketAddress metrics,
        String software,
        RelayMode relayMode,
        boolean portMapping,
        String machineName,
        String owner,
        @Nullable JoinToken joinToken,
        Optional<EngineOptions> engine) {
    private static final String LOOPBACK = "127.0.0.1";

    /** The value of {@code diskBytes} if the donor has set no limit. */
    public static final long DEFAULT_DISK = Long.MAX_VALUE;

    private static final long MIN_DEFAULT_DISK_BYTES = 50_000_000_000L;

    /** The free space that a default above the minimum leaves to the donor, logs and caches. */
    private static final long DISK_RESERVE_BYTES = 30_000_000_000L;

    private static final long DEFAULT_LOG_DISK_BYTES = 8L << 30;
    private static final long DEFAULT_CACHE_DISK_BYTES = 16L << 30;
    private static final int MAX_PORT = 65_535;
    private static final int MAX_OWNER = 128;

    /**
     * Validates the options.
     *
     * @throws IllegalArgumentException naming the invalid option
     */
    public WorkerOptions {
        coordinators = List.copyOf(coordinators);
        codecs = List.copyOf(codecs);
        require(!coordinators.isEmpty(), "a worker needs at least one coordinator, host:port");
        require(port >= 0 && port <= MAX_PORT, "the port must be from 0 to 65535, not " + port);
        require(
                memoryBytes > 0 || engine.isPresent(),
                "the memory to lend must be greater than zero");
        require(diskBytes > 0, "the disk space to lend must be greater than zero");
        require(logDiskBytes >= 0, "the disk space for hidden states cannot be negative");
        require(cacheDiskBytes >= 0, "the disk space for cached chats cannot be negative");
        require(threads > 0, "threads must be at least 1, not " + threads);
        require(decodeBytesPerSecond >= 0, "the speed cannot be negative");
        require(
                machineName.matches(Limits.MACHINE_NAME),
                "a machine's name is one line of at most 40 characters");
        require(
                owner.matches("[A-Za-z0-9._:@-]{0," + MAX_OWNER + "}"),
                "an owner is an account of up to %d letters, digits and . _ : @ -, not \"%s\""
                        .formatted(MAX_OWNER, owner));
    }

    /** Starts from the defaults: loopback, and the resources that {@code machine} can spare. */
    public static Builder builder(Path data, List<String> coordinators, Machine machine) {
        return new Builder(data, coordinators, machine);
    }

    /**
     * Returns the disk limit for shards. The default holds the loaded shards and their successors.
     *
     * @param gpuBytes the GPU memory that is lent in addition to {@link #memoryBytes}
     * @param availableBytes the free disk space, plus what the shards already take
     */
    public long diskLimitBytes(long gpuBytes, long availableBytes) {
        if (diskBytes != DEFAULT_DISK) {
            return diskBytes;
        }
        long wanted = Math.min(2 * (memoryBytes + gpuBytes), availableBytes - DISK_RESERVE_BYTES);
        return Math.max(MIN_DEFAULT_DISK_BYTES, wanted);
    }

    /** Overrides individual defaults. */
    public static final class Builder {
        private final Path data;
        private final List<String> coordinators;
        private @Nullable String name;
        private String bindHost = LOOPBACK;
        private int port;
        private String advertisedHost = LOOPBACK;
        private long memoryBytes;
        private long diskBytes = DEFAULT_DISK;
        private long logDiskBytes = DEFAULT_LOG_DISK_BYTES;
        private long cacheDiskBytes = DEFAULT_CACHE_DISK_BYTES;
        private long vramBytes = Long.MAX_VALUE;
        private long uploadBytesPerSecond;
        private int threads;
        private List<HiddenCodec> codecs = List.of();
        private @Nullable Path libraryDirectory;
        private @Nullable Path home;
        private GpuOffload gpu = GpuOffload.OFF;
        private boolean dedicatedProcess;
        private long decodeBytesPerSecond;
        private @Nullable InetSocketAddress metrics;
        private String software = "dev";
        private RelayMode relayMode = RelayMode.AUTO;
        private boolean portMapping;
        private String machineName = "";
        private String owner = "";
        private @Nullable JoinToken joinToken;
        private @Nullable EngineOptions engine;

        private Builder(Path data, List<String> coordinators, Machine machine) {
            this.data = data;
            this.coordinators = coordinators;
            this.memoryBytes = machine.defaultLentBytes();
            this.threads = machine.cores();
        }

        /** Sets the worker's id; null for the one in the data directory. */
        public Builder name(@Nullable String value) {
            name = value;
            return this;
        }

        /** Sets the listen address and port, and the host that peers connect to. */
        public Builder address(String host, int value, String advertised) {
            bindHost = host;
            port = value;
            advertisedHost = advertised;
            return this;
        }

        public Builder memoryBytes(long value) {
            memoryBytes = value;
            return this;
        }

        public Builder diskBytes(long value) {
            diskBytes = value;
            return this;
        }

        /**
         * Sets the disk space for the hidden states of running sessions; 0 keeps them in memory.
         */
        public Builder logDiskBytes(long value) {
            logDiskBytes = value;
            return this;
        }

        /** Sets the disk space for cached chats; 0 for none. */
        public Builder cacheDiskBytes(long value) {
            cacheDiskBytes = value;
            return this;
        }

        public Builder vramBytes(long value) {
            vramBytes = value;
            return this;
        }

        /** Sets the upload limit; 0 for none. */
        public Builder uploadBytesPerSecond(long value) {
            uploadBytesPerSecond = value;
            return this;
        }

        public Builder threads(int value) {
            threads = value;
            return this;
        }

        /**
         * Sets the codecs in order of preference; if empty, F32 on this machine and F16 otherwise.
         */
        public Builder codecs(List<HiddenCodec> value) {
            codecs = value;
            return this;
        }

        /** Sets the llama.cpp directory; null for the bundled release. */
        public Builder library(@Nullable Path directory) {
            libraryDirectory = directory;
            return this;
        }

        /** Sets the GPU offload, which is off by default. */
        public Builder gpu(GpuOffload value) {
            gpu = value;
            return this;
        }

        /**
         * Declares that the process runs only this worker, so it may restart if a GPU driver
         * crashes it.
         */
        public Builder dedicatedProcess() {
            dedicatedProcess = true;
            return this;
        }

        /**
         * Sets the distribution directory with the bundled llama.cpp; if null, only an old release
         * is available.
         */
        public Builder home(@Nullable Path distribution) {
            home = distribution;
            return this;
        }

        /** Declares this speed instead of measuring one; 0 measures. */
        public Builder decodeBytesPerSecond(long value) {
            decodeBytesPerSecond = value;
            return this;
        }

        /** Sets the address for Prometheus metrics; null disables them. */
        public Builder metrics(@Nullable InetSocketAddress value) {
            metrics = value;
            return this;
        }

        public Builder software(String value) {
            software = value;
            return this;
        }

        public Builder relayMode(RelayMode value) {
            relayMode = value;
            return this;
        }

        /** Lets the worker ask the router to forward a port. */
        public Builder portMapping(boolean value) {
            portMapping = value;
            return this;
        }

        /** Sets the account that receives the earnings; empty for the worker's own account. */
        public Builder owner(String value) {
            owner = value;
            return this;
        }

        /** Sets the name under which members see the machine. */
        public Builder machineName(String value) {
            machineName = value;
            return this;
        }

        /** Sets the token for joining a co-operative at startup; null for none. */
        public Builder joinToken(@Nullable JoinToken value) {
            joinToken = value;
            return this;
        }

        /** Lends an external engine, and no memory or GPU; null to serve layers. */
        public Builder engine(@Nullable EngineOptions value) {
            engine = value;
            return this;
        }

        /**
         * Builds the options.
         *
         * @throws IllegalArgumentException naming the invalid option
         */
        public WorkerOptions build() {
            return new WorkerOptions(
                    name,
                    data,
                    coordinators,
                    bindHost,
                    port,
                    advertisedHost,
                    engine == null ? memoryBytes : 0,
                    diskBytes,
                    logDiskBytes,
                    cacheDiskBytes,
                    vramBytes,
                    uploadBytesPerSecond,
                    threads,
                    codecs,
                    libraryDirectory,
                    home,
                    engine == null ? gpu : GpuOffload.OFF,
                    dedicatedProcess,
                    decodeBytesPerSecond,
                    metrics,
                    software,
                    relayMode,
                    portMapping,
                    machineName,
                    owner,
                    joinToken,
                    Optional.ofNullable(engine));
        }
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }
}
