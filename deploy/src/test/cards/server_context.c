// Opens a context with llama-server's defaults on the stand-in GPU, and prints the bytes of its cache and buffers.
// Usage: server_context PLUGIN MODEL CELLS
#include "llama.h"
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

enum { SLOTS = 4, ALLOCATED = 2, WEIGHTS = 4 };

int main(int count, char **arguments) {
    if (count != 4 || !ggml_backend_load(arguments[1])) return 2;
    ggml_backend_load_all();
    const int64_t *counters = dlsym(dlopen(arguments[1], RTLD_NOW), "stand_in");
    struct llama_model_params model_params = llama_model_default_params();
    model_params.load_mode = LLAMA_LOAD_MODE_NONE;
    struct llama_model *model = llama_model_load_from_file(arguments[2], model_params);
    struct llama_context_params params = llama_context_default_params();
    params.n_ctx = atoi(arguments[3]);
    params.n_seq_max = SLOTS;
    params.n_outputs_max = SLOTS;
    params.n_outputs_max_per_seq = 1;
    params.kv_unified = true;
    params.swa_full = false;
    if (!model || !llama_init_from_model(model, params)) return 1;
    printf("%lld\n", (long long)(counters[ALLOCATED] - counters[WEIGHTS]));
    return 0;
}
