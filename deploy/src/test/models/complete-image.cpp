// The reference for tests of images: llama.cpp in one process, with libmtmd's own helper for batches and positions.
//
//     complete-image MODEL PROJECTOR MAX_TOKENS PROMPT IMAGE...
//
// PROMPT has <__media__> for each image. Prints a line with the prompt's length in tokens, a line with the logprobs of
// the greedy completion, and then its text.

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

#include "llama.h"
#include "mtmd-helper.h"
#include "mtmd.h"

static void require(bool condition, const char *step) {
    if (!condition) {
        fprintf(stderr, "complete-image: cannot %s\n", step);
        exit(1);
    }
}

int main(int argc, char **argv) {
    require(argc > 5, "run without MODEL PROJECTOR MAX_TOKENS PROMPT IMAGE...");
    ggml_backend_load_all();
    llama_model *model = llama_model_load_from_file(argv[1], llama_model_default_params());
    require(model, "load the model");
    llama_context_params params = llama_context_default_params();
    params.n_ctx = 4096;
    params.n_threads = params.n_threads_batch = 1;
    llama_context *context = llama_init_from_model(model, params);
    mtmd_context_params vision_params = mtmd_context_params_default();
    vision_params.n_threads = 1;
    mtmd_context *vision = mtmd_init_from_file(argv[2], model, vision_params);
    require(context && vision, "load the projector");

    std::vector<const mtmd_bitmap *> images;
    for (int i = 5; i < argc; i++) {
        images.push_back(mtmd_helper_bitmap_init_from_file(vision, argv[i], false, mtmd_helper_init_opt_default()).bitmap);
        require(images.back(), "read an image");
    }
    mtmd_input_text prompt = {argv[4], strlen(argv[4]), true, true};
    mtmd_input_chunks *chunks = mtmd_input_chunks_init();
    require(mtmd_tokenize(vision, chunks, &prompt, images.data(), images.size()) == 0, "tokenize the prompt");
    llama_pos position = 0;
    require(mtmd_helper_eval_chunks(vision, context, chunks, 0, 0, params.n_ubatch, true, &position) == 0, "prefill");
    printf("%zu\n", mtmd_helper_get_n_tokens(chunks));

    const llama_vocab *vocabulary = llama_model_get_vocab(model);
    std::string text;
    for (int left = atoi(argv[3]); left > 0; left--) {
        const float *logits = llama_get_logits_ith(context, -1);
        const float *end = logits + llama_vocab_n_tokens(vocabulary);
        llama_token token = std::max_element(logits, end) - logits;
        if (llama_vocab_is_eog(vocabulary, token)) {
            break;
        }
        double sum = 0;
        for (const float *logit = logits; logit < end; logit++) {
            sum += std::exp(*logit - logits[token]);
        }
        printf("%f ", -std::log(sum));
        char piece[256];
        text.append(piece, llama_token_to_piece(vocabulary, token, piece, sizeof piece, 0, false));
        require(llama_decode(context, llama_batch_get_one(&token, 1)) == 0, "decode");
    }
    printf("\n%s", text.c_str());
}
