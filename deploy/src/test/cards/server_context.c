// Opens a context with llama-server's defaults on the stand-in GPU, and prints the bytes of its cache and buffers.
// With the further arguments, it prints the bytes uploaded for a prompt, with -ub 4096 and those tensors in RAM.
// Usage: server_context PLUGIN MODEL CELLS [TENSORS TOKENS]
#include "llama.h"
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

enum { SLOTS = 4, ALLOCATED = 2, WEIGHTS = 4, BYTES_FROM_HOST = 6, WIDE_ROWS = 4096 };

int main(int count, char **arguments) {
    if ((count != 4 && count != 6) || !ggml_backend_load(arguments[1])) return 2;
    ggml_backend_load_all();
    const int64_t *counters = dlsym(dlopen(arguments[1], RTLD_NOW), "stand_in");
    struct llama_model_params model_params = llama_model_default_params();
    model_params.load_mode = LLAMA_LOAD_MODE_NONE;
    struct llama_model_tensor_buft_override in_ram[2] = {{arguments[4], ggml_backend_cpu_buffer_type()}};
    model_params.tensor_buft_overrides = in_ram;
    struct llama_model *model = llama_model_load_from_file(arguments[2], model_params);
    struct llama_context_params params = llama_context_default_params();
    params.n_ctx = atoi(arguments[3]);
    params.n_seq_max = SLOTS;
    params.n_outputs_max = SLOTS;
    params.n_outputs_max_per_seq = 1;
    params.kv_unified = true;
    params.swa_full = false;
    int left = count == 6 ? atoi(arguments[5]) : 0;
    if (left) params.n_batch = params.n_ubatch = WIDE_ROWS;
    struct llama_context *context = model ? llama_init_from_model(model, params) : NULL;
    if (!context) return 1;
    int64_t before = counters[BYTES_FROM_HOST];
    for (; left > 0; left -= WIDE_ROWS) {
        static llama_token tokens[WIDE_ROWS];
        if (llama_decode(context, llama_batch_get_one(tokens, left < WIDE_ROWS ? left : WIDE_ROWS))) return 1;
    }
    printf("%lld\n", (long long)(count == 6 ? counters[BYTES_FROM_HOST] - before : counters[ALLOCATED] - counters[WEIGHTS]));
    return 0;
}
