// Defines the symbols that the standalone program takes from Debian 12's glibc, and that glibc 2.28
// lacks. The definitions are hidden, so shared libraries and Lua modules still use glibc's own.
// This file is for x86-64 only.
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <spawn.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define KVF_HIDDEN __attribute__((visibility("hidden")))

/// Declares old_NAME as the first version of glibc's NAME, which all later releases keep.
#define KVF_FIRST_VERSION(type, name, parameters) \
  type old_##name parameters;                     \
  __asm__(".symver old_" #name ", " #name "@GLIBC_2.2.5")

/// The first versions of these functions differ only in supporting System V's matherr().
#define KVF_MATH(type, name, parameters, arguments) \
  KVF_FIRST_VERSION(type, name, parameters);        \
  KVF_HIDDEN type name parameters {                 \
    return old_##name arguments;                    \
  }

KVF_MATH(double, exp, (double x), (x))
KVF_MATH(double, exp2, (double x), (x))
KVF_MATH(double, hypot, (double x, double y), (x, y))
KVF_MATH(double, log, (double x), (x))
KVF_MATH(double, log2, (double x), (x))
KVF_MATH(double, pow, (double x, double y), (x, y))
KVF_MATH(float, hypotf, (float x, float y), (x, y))

typedef int Main(int argc, char** argv, char** environment);
typedef void Constructor(int argc, char** argv, char** environment);
typedef void Destructor(void);

KVF_HIDDEN extern Constructor _init;
KVF_HIDDEN extern Constructor* __init_array_start[];
KVF_HIDDEN extern Constructor* __init_array_end[];
KVF_FIRST_VERSION(int, __libc_start_main,
                  (Main*, int, char**, Constructor*, Destructor*, Destructor*, void*));

static void run_constructors(int argc, char** argv, char** environment) {
  _init(argc, argv, environment);
  for (Constructor** each = __init_array_start; each != __init_array_end; ++each) {
    (*each)(argc, argv, environment);
  }
}

/// The start-up code of glibc 2.34 passes no `init`, and an older glibc would then run no
/// constructors. A newer glibc runs them itself only if `init` is null, so they always run once.
KVF_HIDDEN int __libc_start_main(Main* program, int argc, char** argv, Constructor* init,
                                 Destructor* fini, Destructor* loader_fini, void* stack_end) {
  (void)init;
  return old___libc_start_main(program, argc, argv, run_constructors, fini, loader_fini, stack_end);
}

/// Zero is always safe, because it makes libstdc++ use atomic reference counts.
KVF_HIDDEN char __libc_single_threaded = 0;

KVF_HIDDEN pid_t gettid(void) {
  return (pid_t)syscall(SYS_gettid);
}

// On x86-64, `struct stat` and `struct stat64` both have the kernel's layout.
KVF_HIDDEN int stat(const char* path, struct stat* out) {
  return (int)syscall(SYS_newfstatat, AT_FDCWD, path, out, 0);
}
KVF_HIDDEN int lstat(const char* path, struct stat* out) {
  return (int)syscall(SYS_newfstatat, AT_FDCWD, path, out, AT_SYMLINK_NOFOLLOW);
}
KVF_HIDDEN int fstat(int file, struct stat* out) {
  return (int)syscall(SYS_fstat, file, out);
}
KVF_HIDDEN int fstat64(int file, struct stat64* out) {
  return (int)syscall(SYS_fstat, file, out);
}

/// std::random_device calls this if its library was built on glibc 2.36. It cannot report an error,
/// so it aborts as glibc's does.
KVF_HIDDEN uint32_t arc4random(void) {
  uint32_t value = 0;
  if (TEMP_FAILURE_RETRY(getrandom(&value, sizeof value, 0)) != sizeof value) {
    abort();
  }
  return value;
}

struct ObjectSearch {
  uintptr_t address;
  struct dl_find_object* result;
};

static int match_object(struct dl_phdr_info* object, size_t size, void* argument) {
  (void)size;
  const struct ObjectSearch* const search = argument;
  int is_match = 0;
  void* eh_frame = NULL;
  for (int i = 0; i < object->dlpi_phnum; ++i) {
    const Elf64_Phdr* const segment = &object->dlpi_phdr[i];
    const uintptr_t start = object->dlpi_addr + segment->p_vaddr;
    if (segment->p_type == PT_LOAD && search->address - start < segment->p_memsz) {
      is_match = 1;
    } else if (segment->p_type == PT_GNU_EH_FRAME) {
      eh_frame = (void*)start;
    }
  }
  if (is_match) {
    *search->result = (struct dl_find_object){.dlfo_eh_frame = eh_frame};
  }
  return is_match;
}

/// libgcc calls this to unwind the stack for an exception, and reads only `dlfo_eh_frame`.
KVF_HIDDEN int _dl_find_object(void* address, struct dl_find_object* result) {
  struct ObjectSearch search = {(uintptr_t)address, result};
  return dl_iterate_phdr(match_object, &search) != 0 ? 0 : -1;
}

// The last two replacements are weaker than glibc's functions, so they call those if they exist.
static __typeof__(pthread_cond_clockwait)* glibc_clockwait;
static __typeof__(posix_spawn_file_actions_addclosefrom_np)* glibc_addclosefrom;

__attribute__((constructor(101))) static void find_glibc_functions(void) {
  glibc_clockwait = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
  glibc_addclosefrom = dlsym(RTLD_NEXT, "posix_spawn_file_actions_addclosefrom_np");
}

/// Before glibc 2.30, a std::condition_variable can wait only by the wall clock. Setting that clock
/// back therefore extends a wait that is in progress.
KVF_HIDDEN int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                                      clockid_t clock, const struct timespec* deadline) {
  if (glibc_clockwait != NULL) {
    return glibc_clockwait(condition, mutex, clock, deadline);
  }
  struct timespec now;
  struct timespec end;
  if (clock_gettime(clock, &now) != 0 || clock_gettime(CLOCK_REALTIME, &end) != 0) {
    return EINVAL;
  }
  const long second = 1000000000;
  // The borrowed second keeps the sum positive.
  const long nanoseconds = end.tv_nsec + deadline->tv_nsec - now.tv_nsec + second;
  end.tv_sec += nanoseconds / second - 1 - now.tv_sec;
  end.tv_nsec = nanoseconds % second;
  if (__builtin_add_overflow(end.tv_sec, deadline->tv_sec, &end.tv_sec)) {
    return pthread_cond_wait(condition, mutex);
  }
  return pthread_cond_timedwait(condition, mutex, &end);
}

/// Before glibc 2.34, this closes the descriptors that /proc lists now. Without /proc, the child
/// inherits those that lack FD_CLOEXEC.
KVF_HIDDEN int posix_spawn_file_actions_addclosefrom_np(posix_spawn_file_actions_t* actions,
                                                        int first) {
  if (glibc_addclosefrom != NULL) {
    return glibc_addclosefrom(actions, first);
  }
  DIR* const folder = opendir("/proc/self/fd");
  if (folder == NULL) {
    return 0;
  }
  int error = 0;
  for (const struct dirent* entry; error != ENOMEM && (entry = readdir(folder)) != NULL;) {
    const int file = atoi(entry->d_name);
    if (entry->d_name[0] != '.' && file >= first && fcntl(file, F_GETFD) == 0) {
      // This refuses a descriptor above a lowered RLIMIT_NOFILE, which then stays open.
      error = posix_spawn_file_actions_addclose(actions, file);
    }
  }
  closedir(folder);
  return error == ENOMEM ? error : 0;
}
