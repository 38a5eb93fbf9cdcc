// A library for LD_PRELOAD that steps the wall clock of one process. The size of the file that
// KVFERRY_STEP_FILE names gives the step: 1 for an hour back, 2 for none, 3 for an hour ahead.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* time) {
  const int result = (int)syscall(SYS_clock_gettime, clock, time);
  const char* const path = getenv("KVFERRY_STEP_FILE");
  struct stat file;
  if (result == 0 && clock == CLOCK_REALTIME && path != NULL && stat(path, &file) == 0) {
    time->tv_sec += (file.st_size - 2) * 3600;
  }
  return result;
}
