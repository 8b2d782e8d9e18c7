// A CPU that miscomputes: preloaded into a process, it changes the sines and cosines of llama.cpp's rotary embeddings
// while the first byte of the file MATH_FAULT_FILE is 'W' (wrong values) or 'N' (NaN).
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <math.h>
#include <stdlib.h>
#include <sys/mman.h>

static const volatile char *fault = "-";

__attribute__((constructor)) static void map_fault_file(void) {
    const char *name = getenv("MATH_FAULT_FILE");
    void *mapped = name ? mmap(NULL, 1, PROT_READ, MAP_SHARED, open(name, O_RDONLY | O_CLOEXEC), 0) : MAP_FAILED;
    if (mapped != MAP_FAILED) fault = mapped;
}

void sincosf(float angle, float *sine, float *cosine) {
    static void (*real)(float, float *, float *);
    if (!real) real = (void (*)(float, float *, float *))dlsym(dlopen("libm.so.6", RTLD_NOW), "sincosf");
    real(*fault == 'N' ? NAN : *fault == 'W' ? 1000 * angle : angle, sine, cosine);
}
