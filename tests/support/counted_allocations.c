// Counts the allocations of kvferry's workers in the file KVFERRY_ALLOCATIONS, which has eight bytes.
// operator new calls malloc, so this also sees it.
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>

void* __libc_malloc(size_t bytes);
void* __libc_calloc(size_t count, size_t bytes);
void* __libc_realloc(void* block, size_t bytes);
void* __libc_memalign(size_t alignment, size_t bytes);

static uint64_t* counter;

__attribute__((constructor)) static void open_counter(void) {
  counter = mmap(NULL, sizeof(*counter), PROT_READ | PROT_WRITE, MAP_SHARED, open(getenv("KVFERRY_ALLOCATIONS"), O_RDWR), 0);
}

static void count_allocation(void) {
  char name[16] = "";
  prctl(PR_GET_NAME, name);
  if (counter != NULL && strncmp(name, "kvf-worker", strlen("kvf-worker")) == 0) {
    __atomic_add_fetch(counter, 1, __ATOMIC_RELAXED);
  }
}

void* malloc(size_t bytes) {
  count_allocation();
  return __libc_malloc(bytes);
}

void* calloc(size_t count, size_t bytes) {
  count_allocation();
  return __libc_calloc(count, bytes);
}

void* realloc(void* block, size_t bytes) {
  count_allocation();
  return __libc_realloc(block, bytes);
}

void* aligned_alloc(size_t alignment, size_t bytes) {
  count_allocation();
  return __libc_memalign(alignment, bytes);
}
