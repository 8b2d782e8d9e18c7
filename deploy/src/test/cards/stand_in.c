// A stand-in GPU: a ggml backend that reserves address space, computes nothing, and counts what llama.cpp asks of it.
// Tensors read back as zeros, unless they choose experts or a fault says otherwise.
// With the faults from FP4_ROUNDING on, it has real memory and computes with the CPU backend instead.
// A load is slow while the file in the variable STAND_IN_SLOW exists, and adds a byte to it for each tensor.
// StandInGpu.java compiles it and reads the counters.
//
//   -DBACKEND='"CUDA"'  the backend's name; "MTL" selects Metal's scratch memory rule, any other name CUDA's
//   -DMEMORY_MIB=24576  the memory that it reports
//   -DFAULT=0           an enum fault
#include "ggml-backend-impl.h"
#include "ggml-impl.h"
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum fault { NO_FAULT, ABORT_IN_GRAPH, FAIL_IN_GRAPH, FAIL_TO_START, WRONG_VALUES, NAN_IN_LAYERS, FP4_ROUNDING, WRONG_IN_PROMPTS };
enum { ALIGNMENT = 128, MIN_OFFLOAD_ROWS = 32, MAX_GRAPHS = 256 };

// In the order of StandInGpu.Field.
struct {
    int64_t limit, fault, allocated, peak, weights, bytes_to_host, bytes_from_host, copies;
    int64_t graphs_computed, graphs_built, graphs_changed, pinned;
} stand_in = {.limit = (int64_t)MEMORY_MIB << 20, .fault = FAULT};

static struct ggml_backend_device device;
static struct ggml_backend_reg registry;

static bool is_metal(void) { return strcmp(BACKEND, "MTL") == 0; }

static bool computes(void) { return stand_in.fault >= FP4_ROUNDING; }

// Buffers

struct allocation {
    void *base;
    int64_t weights;
};

static void buffer_free(ggml_backend_buffer_t buffer) {
    struct allocation *allocation = buffer->context;
    munmap(allocation->base, buffer->size);
    stand_in.allocated -= buffer->size;
    stand_in.weights -= allocation->weights;
    free(allocation);
}

static void *buffer_base(ggml_backend_buffer_t buffer) { return ((struct allocation *)buffer->context)->base; }

static void buffer_set(ggml_backend_buffer_t buffer, struct ggml_tensor *tensor, const void *data, size_t offset, size_t size) {
    if (buffer->usage == GGML_BACKEND_BUFFER_USAGE_WEIGHTS) {
        ((struct allocation *)buffer->context)->weights += size;
        stand_in.weights += size;
        int slow = getenv("STAND_IN_SLOW") ? open(getenv("STAND_IN_SLOW"), O_WRONLY | O_APPEND) : -1;
        if (slow >= 0 && write(slow, ".", 1) == 1 && close(slow) == 0) sleep(1);
    }
    if (computes()) memcpy((char *)tensor->data + offset, data, size);
    stand_in.bytes_from_host += size;
    stand_in.copies++;
}

static void buffer_get(ggml_backend_buffer_t buffer, const struct ggml_tensor *tensor, void *data, size_t offset, size_t size) {
    memset(data, stand_in.fault == NAN_IN_LAYERS && strncmp(tensor->name, "l_out", 5) == 0 ? 0xff : 0, size);
    for (size_t i = 0; stand_in.fault == WRONG_VALUES && tensor->type == GGML_TYPE_F32 && i < size / sizeof(float); i++) {
        ((float *)data)[i] = (float)rand() / RAND_MAX;
    }
    // The rows of a batch take turns among all experts, as the first columns of their ranking.
    const struct ggml_tensor *ranking = tensor->view_src;
    for (size_t i = 0; ranking && ranking->op == GGML_OP_ARGSORT && i < size / sizeof(int32_t); i++) {
        ((int32_t *)data)[i] = (i / ranking->ne[0] + i) % ranking->ne[0];
    }
    if (computes()) memcpy(data, (char *)tensor->data + offset, size);
    stand_in.bytes_to_host += size;
    stand_in.copies++;
}

static void buffer_memset(ggml_backend_buffer_t buffer, struct ggml_tensor *tensor, uint8_t value, size_t offset, size_t size) {}

static void buffer_clear(ggml_backend_buffer_t buffer, uint8_t value) {}

static bool buffer_copy(ggml_backend_buffer_t buffer, const struct ggml_tensor *from, struct ggml_tensor *to) {
    return !computes() && from->buffer->buft == buffer->buft;
}

static ggml_backend_buffer_t allocate(ggml_backend_buffer_type_t type, size_t size) {
    if (stand_in.allocated + (int64_t)size > stand_in.limit) return NULL;
    // Inaccessible, so that a host access to device memory crashes as it would with a real GPU.
    void *base = mmap(NULL, size, computes() ? PROT_READ | PROT_WRITE : PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (base == MAP_FAILED) return NULL;
    struct allocation *allocation = calloc(1, sizeof *allocation);
    allocation->base = base;
    stand_in.allocated += size;
    stand_in.peak = MAX(stand_in.peak, stand_in.allocated);
    struct ggml_backend_buffer_i functions = {
        .free_buffer = buffer_free, .get_base = buffer_base, .memset_tensor = buffer_memset, .set_tensor = buffer_set,
        .get_tensor = buffer_get, .cpy_tensor = buffer_copy, .clear = buffer_clear};
    return ggml_backend_buffer_init(type, functions, allocation, size);
}

// The large terms of what the two backends reserve behind the result of flash attention, as of llama.cpp v1.0.
static size_t attention_scratch(const struct ggml_tensor *op) {
    const struct ggml_tensor *q = op->src[0], *k = op->src[1], *v = op->src[2], *row_lists = op->src[5];
    size_t f16_cache = sizeof(ggml_fp16_t) * (ggml_nelements(k) + ggml_nelements(v));
    // CUDA converts a cache of any other type to F16.
    if (!is_metal()) return k->type == GGML_TYPE_F16 ? 0 : f16_cache;
    // Metal always has room for that copy, for the results of 32 workgroups, and for each sequence's gathered rows.
    size_t partial_results = sizeof(float) * 32 * MIN(q->ne[1], 32) * q->ne[2] * q->ne[3] * (v->ne[0] + 2);
    size_t f16_row = sizeof(ggml_fp16_t) * (k->ne[0] * k->ne[2] + v->ne[0] * v->ne[2]);
    return f16_cache + partial_results + (row_lists ? f16_row * ggml_nelements(row_lists) : 0);
}

static size_t allocation_size(ggml_backend_buffer_type_t type, const struct ggml_tensor *tensor) {
    return ggml_nbytes(tensor) + (tensor->op == GGML_OP_FLASH_ATTN_EXT ? attention_scratch(tensor) : 0);
}

static const char *type_name(ggml_backend_buffer_type_t type) { return BACKEND "0"; }

static size_t type_alignment(ggml_backend_buffer_type_t type) { return ALIGNMENT; }

static struct ggml_backend_buffer_type device_memory = {
    .iface = {.get_name = type_name, .alloc_buffer = allocate, .get_alignment = type_alignment, .get_alloc_size = allocation_size},
    .device = &device};

// Pinned host memory, which llama.cpp prefers to repacking the weights that stay on the host.

static const char *pinned_name(ggml_backend_buffer_type_t type) { return BACKEND "_Host"; }

static ggml_backend_buffer_t pinned_allocate(ggml_backend_buffer_type_t type, size_t size) {
    ggml_backend_buffer_t buffer = ggml_backend_buft_alloc_buffer(ggml_backend_cpu_buffer_type(), size);
    if (buffer) buffer->buft = type;
    stand_in.pinned += size;
    return buffer;
}

static size_t pinned_alignment(ggml_backend_buffer_type_t type) {
    return ggml_backend_buft_get_alignment(ggml_backend_cpu_buffer_type());
}

static bool pinned_is_host(ggml_backend_buffer_type_t type) { return true; }

static struct ggml_backend_buffer_type pinned_memory = {
    .iface = {.get_name = pinned_name, .alloc_buffer = pinned_allocate, .get_alignment = pinned_alignment, .is_host = pinned_is_host},
    .device = &device};

// Graphs

static uint64_t mix(uint64_t hash, uint64_t value) { return (hash ^ value) * 0x100000001b3; }

static uint64_t mix_tensor(uint64_t hash, const struct ggml_tensor *tensor) {
    for (int i = 0; i < GGML_MAX_DIMS; i++) hash = mix(hash, tensor->ne[i]);
    return mix(mix(hash, tensor->op), (uintptr_t)tensor->data);
}

// Like CUDA's graph capture, this recognizes a graph by its first node, and compares addresses and shapes.
static bool has_changed(const struct ggml_cgraph *graph) {
    static struct { const void *first; uint64_t hash; } seen[MAX_GRAPHS];
    static int next;
    uint64_t hash = graph->n_nodes;
    for (int i = 0; i < graph->n_nodes; i++) {
        const struct ggml_tensor *node = graph->nodes[i];
        hash = mix_tensor(hash, node);
        for (int j = 0; j < GGML_MAX_SRC && node->src[j]; j++) hash = mix_tensor(hash, node->src[j]);
    }
    int slot = 0;
    while (slot < MAX_GRAPHS && seen[slot].first != graph->nodes[0]) slot++;
    if (slot == MAX_GRAPHS) slot = next++ % MAX_GRAPHS;
    bool changed = seen[slot].first != graph->nodes[0] || seen[slot].hash != hash;
    seen[slot].first = graph->nodes[0];
    seen[slot].hash = hash;
    return changed;
}

// FP4_ROUNDING exaggerates what an RTX 50 does unless it is told not to.
static bool miscomputes(const struct ggml_tensor *node) {
    const char *precision = getenv("GGML_CUDA_MMQ_PREC");
    if (node->op != GGML_OP_MUL_MAT) return false;
    return stand_in.fault == WRONG_IN_PROMPTS ? node->ne[1] >= MIN_OFFLOAD_ROWS : !precision || strcmp(precision, "q8") != 0;
}

static void compute_on_cpu(struct ggml_cgraph *graph) {
    ggml_backend_t cpu = ggml_backend_init_by_type(GGML_BACKEND_DEVICE_TYPE_CPU, NULL);
    ggml_backend_reg_t functions = ggml_backend_dev_backend_reg(cpu->device);
    ((ggml_backend_set_n_threads_t)ggml_backend_reg_get_proc_address(functions, "ggml_backend_set_n_threads"))(cpu, 1);
    for (int i = 0; i < graph->n_nodes; i++) {
        struct ggml_cgraph one = {.n_nodes = 1, .nodes = graph->nodes + i, .use_counts = graph->use_counts, .visited_hash_set = graph->visited_hash_set};
        ggml_backend_graph_compute(cpu, &one);
        struct ggml_tensor *node = graph->nodes[i];
        for (int64_t j = miscomputes(node) ? ggml_nelements(node) - 1 : -1; j >= 0; j -= 2) ((float *)node->data)[j] = 0;
    }
    ggml_backend_free(cpu);
}

static enum ggml_status compute(ggml_backend_t backend, struct ggml_cgraph *graph) {
    if (stand_in.fault == ABORT_IN_GRAPH) GGML_ABORT("the stand-in GPU was told to abort");
    if (stand_in.fault == FAIL_IN_GRAPH) return GGML_STATUS_FAILED;
    if (computes()) compute_on_cpu(graph);
    stand_in.graphs_computed++;
    stand_in.graphs_changed += graph->n_nodes > 0 && has_changed(graph);
    return GGML_STATUS_SUCCESS;
}

// The scheduler calls this for every graph that it has not reused.
static void optimize(ggml_backend_t backend, struct ggml_cgraph *graph, struct ggml_backend_graph_optimize_params *params) {
    stand_in.graphs_built++;
}

static const char *backend_name(ggml_backend_t backend) { return BACKEND "0"; }

static void backend_free(ggml_backend_t backend) { free(backend); }

// The device

static ggml_backend_t device_start(ggml_backend_dev_t self, const char *params) {
    static ggml_guid guid = "sahkar stand-in";
    if (stand_in.fault == FAIL_TO_START) return NULL;
    ggml_backend_t backend = malloc(sizeof *backend);
    *backend = (struct ggml_backend){
        .guid = &guid,
        .iface = {.get_name = backend_name, .free = backend_free, .graph_compute = compute, .graph_optimize = optimize},
        .device = self};
    return backend;
}

static const char *device_name(ggml_backend_dev_t self) { return BACKEND "0"; }

static const char *device_description(ggml_backend_dev_t self) { return "Stand-in GPU"; }

// A lowered limit does not show here, like memory that another program takes after the plan is made.
static void device_memory_size(ggml_backend_dev_t self, size_t *available, size_t *total) {
    *total = (size_t)MEMORY_MIB << 20;
    *available = *total - stand_in.allocated;
}

static enum ggml_backend_dev_type device_type(ggml_backend_dev_t self) { return GGML_BACKEND_DEVICE_TYPE_GPU; }

static void device_properties(ggml_backend_dev_t self, struct ggml_backend_dev_props *properties) {
    *properties = (struct ggml_backend_dev_props){
        .name = device_name(self), .description = device_description(self), .type = device_type(self),
        .caps = {.host_buffer = !is_metal(), .mmap_support = true}};
    device_memory_size(self, &properties->memory_free, &properties->memory_total);
}

static ggml_backend_buffer_type_t device_buffer_type(ggml_backend_dev_t self) { return &device_memory; }

static ggml_backend_buffer_type_t device_host_type(ggml_backend_dev_t self) { return is_metal() ? NULL : &pinned_memory; }

static bool supports_op(ggml_backend_dev_t self, const struct ggml_tensor *op) { return true; }

static bool supports_type(ggml_backend_dev_t self, ggml_backend_buffer_type_t type) { return type == &device_memory; }

// Weights on the host are uploaded for a large batch.
static bool offloads(ggml_backend_dev_t self, const struct ggml_tensor *op) {
    return (op->op == GGML_OP_MUL_MAT && op->ne[1] >= MIN_OFFLOAD_ROWS) ||
           (op->op == GGML_OP_MUL_MAT_ID && op->ne[2] >= MIN_OFFLOAD_ROWS);
}

static struct ggml_backend_device device = {
    .iface = {.get_name = device_name, .get_description = device_description, .get_memory = device_memory_size,
              .get_type = device_type, .get_props = device_properties, .init_backend = device_start,
              .get_buffer_type = device_buffer_type, .get_host_buffer_type = device_host_type,
              .supports_op = supports_op, .supports_buft = supports_type, .offload_op = offloads},
    .reg = &registry};

static const char *registry_name(ggml_backend_reg_t self) { return BACKEND; }

static size_t device_count(ggml_backend_reg_t self) { return 1; }

static ggml_backend_dev_t device_at(ggml_backend_reg_t self, size_t index) { return &device; }

static struct ggml_backend_reg registry = {
    .api_version = GGML_BACKEND_API_VERSION,
    .iface = {.get_name = registry_name, .get_device_count = device_count, .get_device = device_at}};

ggml_backend_reg_t ggml_backend_init(void) { return &registry; }
