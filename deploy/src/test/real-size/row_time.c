// Gives a tiny model the compute time of a large one without using the CPU. Preloaded into a worker, it sleeps in
// every batch for ROW_MILLIS per row, and appends the batch's end time, rows and seconds to the file BATCH_LOG.
// LAYER_MILLIS adds two times for each layer of the shard: one per batch, and one per row.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

int ggml_backend_sched_graph_compute_async(void *scheduler, void *graph) {
    // The worker loads llama.cpp with RTLD_LOCAL, so RTLD_NEXT would not find it.
    Dl_info caller;
    dladdr(__builtin_return_address(0), &caller);
    void *llama = dlopen(caller.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
    int (*compute)(void *, void *) = dlsym(llama, __func__);
    void *(*node)(void *, int) = dlsym(llama, "ggml_graph_node");
    int64_t (*count_rows)(void *) = dlsym(llama, "ggml_nrows");

    double start = now();
    long rows = count_rows(node(graph, 0));
    int64_t nanos = atof(getenv("ROW_MILLIS")) * 1e6 * rows;
    double batch, row;
    if (getenv("LAYER_MILLIS") && sscanf(getenv("LAYER_MILLIS"), "%lf %lf", &batch, &row) == 2) {
        int (*count_nodes)(void *) = dlsym(llama, "ggml_graph_n_nodes");
        const char *(*name)(void *) = dlsym(llama, "ggml_get_name");
        for (int i = 0; i < count_nodes(graph); i++) {
            if (!strncmp(name(node(graph, i)), "ffn_inp-", 8)) nanos += (batch + row * rows) * 1e6;
        }
    }
    struct timespec left = {nanos / 1000000000, nanos % 1000000000};
    while (nanosleep(&left, &left)) {}
    int status = compute(scheduler, graph);

    double end = now();
    FILE *log = fopen(getenv("BATCH_LOG"), "a");
    if (log) {
        fprintf(log, "%f %ld %f\n", end, rows, end - start);
        fclose(log);
    }
    return status;
}
