package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.donor.Schedule;
import coop.sahkar.governance.Policy;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The donors, models and clients of a {@link WeekSimulation}.
 *
 * @param contextTokens the context length that the operator sets for each model; 0 for the default
 */
public record WeekScenario(
        long seed,
        List<Donor> donors,
        List<Model> models,
        List<Clients> clients,
        int contextTokens) {
    private static final long GB = 1_000_000_000;
    private static final long GIB = 1L << 30;
    private static final int HOMES = 5;
    private static final int DONORS_PER_SINGLE_MODEL_DONOR = 3;
    private static final int MAX_POOL_SAMPLES = 10_000;
    private static final long MIN_DISK_BYTES = 50 * GB;
    private static final int LONG_CONTEXT_TOKENS = 131_072;

    /** Both bounds are inclusive. */
    record Range(int min, int max) {
        int sample(SeededRandom random) {
            return (int) random.between(min, max);
        }
    }

    /** How a donor goes offline. */
    enum Departure {
        /** It drains for up to a minute, and then closes its connection. */
        SHUTDOWN,
        /** Like a shutdown, and it announces when it returns. */
        PAUSE,
        /** It falls silent. */
        POWER_LOSS
    }

    /**
     * One kind of a donor's absences outside its schedule.
     *
     * @param earlyShare the share of all connections that it ends within minutes, besides its rate
     */
    record Absences(Departure departure, double perWeek, Range minutes, double earlyShare) {
        Absences(Departure departure, double perWeek, Range minutes) {
            this(departure, perWeek, minutes, 0);
        }
    }

    /**
     * One machine.
     *
     * @param hostBytes the host memory that it lends
     * @param hostBytesPerSecond its decode speed from host memory, in weight bytes
     */
    record Donor(
            String id,
            long hostBytes,
            long hostBytesPerSecond,
            GpuMemory gpu,
            long downlinkBytesPerSecond,
            Schedule hours,
            List<Absences> absences,
            ModelFilter models) {

        Donor withModels(ModelFilter filter) {
            return new Donor(
                    id,
                    hostBytes,
                    hostBytesPerSecond,
                    gpu,
                    downlinkBytesPerSecond,
                    hours,
                    absences,
                    filter);
        }

        long lentBytes() {
            return hostBytes + gpu.bytes();
        }

        /** The default of {@code --disk}. */
        long diskBytes() {
            return Math.max(MIN_DISK_BYTES, 2 * lentBytes());
        }
    }

    /**
     * One model.
     *
     * @param activeShare the share of a layer's weights that one token reads
     * @param prefillMicros the time that a CPU takes for one prompt token in one layer
     */
    record Model(ModelManifest manifest, double activeShare, int prefillMicros) {}

    /**
     * One kind of chats.
     *
     * @param models a chat picks one of these, so a repeated model is more popular
     * @param maxChats how many are open at once
     * @param turnTokens what each later turn adds to the prompt
     * @param outputTokens the length of a response; one in twenty is several times as long
     * @param maxTokens a chat ends before it exceeds this length
     */
    record Clients(
            List<Model> models,
            double chatsPerHour,
            int maxChats,
            Range turns,
            Range firstPromptTokens,
            Range turnTokens,
            Range outputTokens,
            int maxTokens) {}

    /** Five donors on schedules, and six models of about 6.5 GB, of which two fit at once. */
    public static WeekScenario small(long seed) {
        List<Absences> closedLid =
                List.of(new Absences(Departure.POWER_LOSS, 14, new Range(1, 60)));
        List<Donor> donors =
                List.of(
                        smallDonor("server", 5, "always", List.of()),
                        smallDonor("desktop", 6, "Mon-Fri 18-9; Sat, Sun", List.of()),
                        smallDonor("office", 4, "Mon-Fri 8-20", List.of()),
                        smallDonor("laptop", 4, "7-23", closedLid),
                        smallDonor("gaming", 5, "5-21", List.of()));
        List<Model> models = new ArrayList<>();
        List<Model> byPopularity = new ArrayList<>();
        for (int popularity : List.of(9, 5, 4, 3, 2, 2)) {
            int number = models.size();
            long layerBytes = 180_000_000 + number * 4_000_000L;
            models.add(
                    new Model(
                            SimulatedModels.of(number, 32, layerBytes, 300_000_000, 1, 4097),
                            1,
                            200));
            byPopularity.addAll(Collections.nCopies(popularity, models.getLast()));
        }
        Clients chats =
                new Clients(
                        byPopularity,
                        5,
                        16,
                        new Range(1, 8),
                        new Range(20, 200),
                        new Range(10, 50),
                        new Range(15, 120),
                        1_000);
        return new WeekScenario(seed, donors, models, List.of(chats), 0);
    }

    private static Donor smallDonor(
            String id, int gigabytes, String hours, List<Absences> absences) {
        return new Donor(
                id,
                gigabytes * GB,
                20 * GB,
                GpuMemory.NONE,
                12_500_000,
                Schedule.parse(hours),
                absences,
                ModelFilter.ALL);
    }

    /**
     * Five homes with one agent on a large model, and short chats, of which some use the next
     * smaller model. Seeds 1 to 4 take the four models in ascending size; seeds 5 to 8 repeat them
     * with a context of 131,072 tokens. Seeds 9 to 16 repeat all that with absences of hours, and
     * so on.
     */
    public static WeekScenario realSize(long seed) {
        List<Model> all = SimulatedModels.large();
        int number = Math.floorMod(seed - 1, all.size());
        boolean longContext = Math.floorMod(seed - 1, 2 * all.size()) >= all.size();
        boolean longAbsences = Math.floorMod(seed - 1, 4 * all.size()) >= 2 * all.size();
        Model main = all.get(number);
        List<Model> models = number == 0 ? List.of(main) : List.of(main, all.get(number - 1));
        List<Model> byPopularity = new ArrayList<>(Collections.nCopies(9, main));
        byPopularity.add(models.getLast());
        Clients agent = agents(List.of(main), 1, longContext ? 100_000 : 56_000);
        Clients chats = shortChats(byPopularity, 2);
        int context = longContext ? LONG_CONTEXT_TOKENS : Policy.DEFAULT.maxSessionPositions();
        return new WeekScenario(
                seed,
                homes(main.manifest(), context, absences(longAbsences), new SeededRandom(seed)),
                models,
                List.of(agent, chats),
                longContext ? context : 0);
    }

    /** Returns agents, of which this many start per hour and run at once. */
    static Clients agents(List<Model> models, int count, int maxTokens) {
        return new Clients(
                models,
                count,
                count,
                new Range(20, 100),
                new Range(20_000, 40_000),
                new Range(100, 1_500),
                new Range(50, 400),
                maxTokens);
    }

    static Clients shortChats(List<Model> models, int count) {
        return new Clients(
                models,
                count,
                count,
                new Range(1, 8),
                new Range(20, 1_000),
                new Range(10, 200),
                new Range(50, 400),
                4_000);
    }

    /** Returns machines that lend 1.2 to 2 times the model's weights, and can hold its context. */
    private static List<Donor> homes(
            ModelManifest model, int contextTokens, List<Absences> absences, SeededRandom random) {
        for (int sample = 0; sample < MAX_POOL_SAMPLES; sample++) {
            List<Donor> homes =
                    IntStream.range(0, HOMES)
                            .mapToObj(i ->
                                    home(
                                            "home-" + (char) ('a' + i),
                                            model.fileBytes() / HOMES,
                                            absences,
                                            random))
                            .toList();
            List<Long> lent = homes.stream().map(Donor::lentBytes).toList();
            double share =
                    (double) lent.stream().mapToLong(bytes -> bytes).sum() / model.fileBytes();
            if (share >= 1.2
                    && share <= 2
                    && MemoryBound.fits(
                            List.of(
                                    new MemoryBound.Need(
                                            Footprints.of(model),
                                            model.preferredCuts(FeatureLevel.SUPPORTED),
                                            contextTokens)),
                            lent)) {
                return homes;
            }
        }
        throw new IllegalStateException("no sampled pool holds " + model.name());
    }

    private static Donor home(
            String id, long shardBytes, List<Absences> absences, SeededRandom random) {
        long ram =
                random.pick(
                        Stream.of(16, 24, 32, 48, 64, 96, 128, 192, 256)
                                .map(gibibytes -> gibibytes * GIB)
                                .filter(bytes -> bytes >= shardBytes && bytes <= 4 * shardBytes)
                                .toList());
        return donor(id, ram, random.pick(List.of(0, 0, 8, 12, 24)) * GIB, absences);
    }

    /** A machine with default limits: it lends 60 % of its RAM and 80 % of its GPU memory. */
    static Donor donor(String id, long ram, long vram, List<Absences> absences) {
        return new Donor(
                id,
                ram * 6 / 10,
                50 * GB,
                vram == 0 ? GpuMemory.NONE : new GpuMemory(vram * 8 / 10, 600 * GB),
                200_000_000 / 8,
                Schedule.parse("always"),
                absences,
                ModelFilter.ALL);
    }

    private static List<Absences> absences(boolean withLongOnes) {
        return Stream.of(
                        new Absences(Departure.SHUTDOWN, 2, new Range(1, 6)),
                        new Absences(Departure.POWER_LOSS, 2, new Range(1, 6)),
                        new Absences(Departure.PAUSE, 2, new Range(1, 20)),
                        new Absences(Departure.SHUTDOWN, 0.3, new Range(120, 480)),
                        new Absences(Departure.POWER_LOSS, 0.3, new Range(120, 480)))
                .filter(kind -> withLongOnes || kind.minutes().min() < 60)
                .toList();
    }

    /** Returns a copy in which every third donor allows only one model, each model in turn. */
    public WeekScenario withSingleModelDonors() {
        List<Donor> choosing = new ArrayList<>(donors);
        for (int i = 0; i < donors.size(); i += DONORS_PER_SINGLE_MODEL_DONOR) {
            String id =
                    models.get(i / DONORS_PER_SINGLE_MODEL_DONOR % models.size()).manifest().id();
            choosing.set(i, donors.get(i).withModels(new ModelFilter(List.of(id), List.of())));
        }
        return new WeekScenario(seed, choosing, models, clients, contextTokens);
    }

    /** True for a pool of more than a few friends, whose models have many replicas. */
    boolean isPublic() {
        return donors.size() > HOMES;
    }
}
