package coop.sahkar.deploy.lab.command;

import java.io.IOException;

/** One benchmark of {@code sahkar bench}, with the options that select and configure it. */
interface BenchMode {
    /** Whether the command line asks for this benchmark. */
    boolean selected();

    /** Runs the benchmark, prints its results, and returns the exit code. */
    int run(BenchOptions options, BenchOutput output) throws IOException, InterruptedException;
}
