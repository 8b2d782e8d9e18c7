package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT_UNALIGNED;
import static java.lang.foreign.ValueLayout.JAVA_INT_UNALIGNED;
import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;

import java.lang.foreign.MemorySegment;

/**
 * The fields of a {@code struct ggml_tensor} at an address. Only for a library that has {@link
 * CpuKernels}, which checks the layout.
 */
public record GgmlTensor(long address) {
    /** The whole address space, for reading at an address from llama.cpp. */
    public static final MemorySegment MEMORY = MemorySegment.NULL.reinterpret(Long.MAX_VALUE);

    /** The length of {@code src}. */
    public static final int MAX_SOURCES = 10;

    static final int BYTES = 336;
    static final int NAME = 256;

    private static final int DIMENSIONS = 4;
    private static final int BUFFER = 8;
    private static final int SIZES = 16;
    private static final int STRIDES = 48;
    private static final int OPERATION = 80;
    private static final int PARAMETERS = 84;
    private static final int SOURCES = 152;
    private static final int DATA = 248;
    private static final int PADDING = 328;

    public boolean isNull() {
        return address == 0;
    }

    public boolean hasType(StageOptions.KvType type) {
        return MEMORY.get(JAVA_INT_UNALIGNED, address) == type.ggmlType;
    }

    long buffer() {
        return get(BUFFER);
    }

    /** The elements along a dimension: {@code ne}. */
    public long size(int dimension) {
        return get(SIZES + dimension * Long.BYTES);
    }

    /** The bytes between two elements along a dimension: {@code nb}. */
    public long stride(int dimension) {
        return get(STRIDES + dimension * Long.BYTES);
    }

    /** The address of a row. */
    public long row(long first, long second, long third) {
        return get(DATA) + first * stride(1) + second * stride(2) + third * stride(3);
    }

    /** A value of {@code enum ggml_op}. */
    public int operation() {
        return MEMORY.get(JAVA_INT_UNALIGNED, address + OPERATION);
    }

    public void setOperation(int operation) {
        MEMORY.set(JAVA_INT_UNALIGNED, address + OPERATION, operation);
    }

    public float floatParameter(int index) {
        return MEMORY.get(JAVA_FLOAT_UNALIGNED, address + PARAMETERS + (long) index * Float.BYTES);
    }

    public GgmlTensor source(int index) {
        return new GgmlTensor(get(SOURCES + index * Long.BYTES));
    }

    public void setSource(int index, GgmlTensor source) {
        set(SOURCES + index * Long.BYTES, source.address);
    }

    /** The struct's padding, which ggml sets to zero in a new tensor and never reads. */
    public long tag() {
        return get(PADDING);
    }

    public void setTag(long tag) {
        set(PADDING, tag);
    }

    /** Makes this a copy of a tensor, with other data and sizes; the remaining sizes are 1. */
    public GgmlTensor view(GgmlTensor of, long data, long... sizes) {
        MemorySegment.copy(MEMORY, of.address, MEMORY, address, BYTES);
        set(DATA, data);
        for (int i = 0; i < DIMENSIONS; i++) {
            set(SIZES + i * Long.BYTES, i < sizes.length ? sizes[i] : 1);
        }
        return this;
    }

    /** Makes this a matrix of F16 values. */
    public GgmlTensor asHalves(long rowBytes) {
        MEMORY.set(JAVA_INT_UNALIGNED, address, StageOptions.KvType.F16.ggmlType);
        set(STRIDES, Short.BYTES);
        set(STRIDES + Long.BYTES, rowBytes);
        return this;
    }

    private long get(int offset) {
        return MEMORY.get(JAVA_LONG_UNALIGNED, address + offset);
    }

    private void set(int offset, long value) {
        MEMORY.set(JAVA_LONG_UNALIGNED, address + offset, value);
    }
}
