// Preloaded into a process, this makes a large fread() of a hole in a sparse file a seek, and leaves the destination
// untouched. llama.cpp then loads a weightless model of any size at once, and without using memory.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MIN_BYTES = 1 << 16 };

static bool is_hole(FILE *file, off_t bytes) {
    int descriptor = fileno(file);
    struct stat status;
    off_t start = ftello(file);
    if (start < 0 || fstat(descriptor, &status) != 0 || start + bytes > status.st_size) return false;
    off_t position = lseek(descriptor, 0, SEEK_CUR);
    off_t data = lseek(descriptor, start, SEEK_DATA);
    bool hole = data < 0 ? errno == ENXIO : data >= start + bytes;
    lseek(descriptor, position, SEEK_SET);
    errno = 0;
    return hole;
}

size_t fread(void *destination, size_t size, size_t count, FILE *file) {
    static size_t (*real)(void *, size_t, size_t, FILE *);
    if (!real) real = dlsym(RTLD_NEXT, "fread");
    if (size * count >= MIN_BYTES && is_hole(file, size * count) && fseeko(file, size * count, SEEK_CUR) == 0) return count;
    return real(destination, size, count, file);
}
