// A library for LD_PRELOAD that delays fdatasync and pread. While the folder that
// KVFERRY_DISK_FOLDER names has a file "sync" or "read", each such call appends a byte to that file
// and waits for its removal, or for KVFERRY_DISK_DELAY_MS if that is set. While the folder also has
// a file "brief", that delay is 30 ms.
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void delay(const char* name) {
  char path[PATH_MAX];
  char brief[PATH_MAX];
  snprintf(path, sizeof(path), "%s/%s", getenv("KVFERRY_DISK_FOLDER"), name);
  const int file = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (file < 0) {
    return;
  }
  if (write(file, ".", 1) < 0) {
    abort();
  }
  close(file);
  snprintf(brief, sizeof(brief), "%s/brief", getenv("KVFERRY_DISK_FOLDER"));
  const char* const millis = access(brief, F_OK) == 0 ? "30" : getenv("KVFERRY_DISK_DELAY_MS");
  do {
    usleep(1000 * (millis == NULL ? 5 : atoi(millis)));
  } while (millis == NULL && access(path, F_OK) == 0);
}

int fdatasync(int descriptor) {
  delay("sync");
  return (int)syscall(SYS_fdatasync, descriptor);
}

ssize_t pread(int descriptor, void* bytes, size_t size, off_t offset) {
  delay("read");
  return syscall(SYS_pread64, descriptor, bytes, size, offset);
}

ssize_t pread64(int descriptor, void* bytes, size_t size, off64_t offset) {
  return pread(descriptor, bytes, size, offset);
}
