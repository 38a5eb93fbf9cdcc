// A library for LD_PRELOAD that appends the path of each file or directory that a process
// synchronises to the file that KVFERRY_SYNC_FILE names.
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void record(int descriptor) {
  char link[64];
  char line[PATH_MAX + 1];
  snprintf(link, sizeof(link), "/proc/self/fd/%d", descriptor);
  const ssize_t length = readlink(link, line, PATH_MAX);
  const int file = open(getenv("KVFERRY_SYNC_FILE"), O_WRONLY | O_APPEND | O_CLOEXEC);
  if (length < 0 || file < 0) {
    abort();
  }
  line[length] = '\n';
  if (write(file, line, (size_t)length + 1) < 0) {
    abort();
  }
  close(file);
}

int fsync(int descriptor) {
  record(descriptor);
  return (int)syscall(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
  record(descriptor);
  return (int)syscall(SYS_fdatasync, descriptor);
}
