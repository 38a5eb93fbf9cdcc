// A library for LD_PRELOAD that steps the wall clock of one process. The size of the file that
// KVFERRY_STEP_FILE names gives the step: 1 for an hour back, 2 for none, 3 for an hour ahead.
// Compile it with -DSTEP_SECONDS=N for another step than an hour, and with -DUNSTEPPED_BYTES=N for
// another size than 2, which allows more steps back.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#ifndef STEP_SECONDS
#define STEP_SECONDS 3600
#endif
#ifndef UNSTEPPED_BYTES
#define UNSTEPPED_BYTES 2
#endif

int clock_gettime(clockid_t clock, struct timespec* time) {
  const int result = (int)syscall(SYS_clock_gettime, clock, time);
  const char* const path = getenv("KVFERRY_STEP_FILE");
  struct stat file;
  if (result == 0 && clock == CLOCK_REALTIME && path != NULL && stat(path, &file) == 0) {
    time->tv_sec += (file.st_size - UNSTEPPED_BYTES) * STEP_SECONDS;
  }
  return result;
}

int gettimeofday(struct timeval* time, void* zone) {
  (void)zone;
  struct timespec now;
  const int result = clock_gettime(CLOCK_REALTIME, &now);
  time->tv_sec = now.tv_sec;
  time->tv_usec = now.tv_nsec / 1000;
  return result;
}
