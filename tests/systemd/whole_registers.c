// A library for LD_PRELOAD that lets user-mode Linux 6.1 run on a CPU with AMX. That kernel sets
// only the first 2,696 bytes of a process's extended registers, but the host accepts only all of
// them. The library fills in the rest with their present values.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/types.h>
#include <sys/uio.h>

// The guest kernel's stacks are too small for this buffer, and only one of its threads traces.
static char registers[1 << 15];
static long (*real_ptrace)(enum __ptrace_request, ...);

__attribute__((constructor)) static void find_real_ptrace(void) {
  real_ptrace = dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(enum __ptrace_request request, ...) {
  va_list arguments;
  va_start(arguments, request);
  const pid_t pid = va_arg(arguments, pid_t);
  void* const address = va_arg(arguments, void*);
  void* const data = va_arg(arguments, void*);
  va_end(arguments);
  if (request != PTRACE_SETREGSET || address != (void*)NT_X86_XSTATE) {
    return real_ptrace(request, pid, address, data);
  }
  const struct iovec* const part = data;
  struct iovec whole = {registers, sizeof registers};
  if (real_ptrace(PTRACE_GETREGSET, pid, address, &whole) != 0) {
    return -1;
  }
  memcpy(registers, part->iov_base, part->iov_len < whole.iov_len ? part->iov_len : whole.iov_len);
  return real_ptrace(request, pid, address, &whole);
}
