package coop.sahkar.model.gguf;

/**
 * The long runs of zero bytes in one tensor's data, as {@link TensorScan} measures them.
 *
 * @param bytes total length of the runs
 * @param rows number of rows that lie entirely inside a run
 * @param unaligned whether a run starts or ends inside a row
 * @param trailingBytes zero bytes at the end of the tensor, however few
 * @param samples positions sampled outside the runs
 * @param zeroSamples how many of the samples are zero
 */
public record ZeroRuns(
        long bytes,
        long rows,
        boolean unaligned,
        long trailingBytes,
        long samples,
        long zeroSamples) {}
