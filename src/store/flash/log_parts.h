// LogParts: what a Log consists of. It keeps these headers away from the log's users.
//
// Threads: Each member has its own rule. `writer` refers to `disk` and `owners`, so it comes last.
#pragma once

#include "store/flash/disk.h"
#include "store/flash/options.h"
#include "store/flash/owner.h"
#include "store/flash/read_engine.h"
#include "store/flash/writer.h"

namespace kvferry::flash {

struct LogParts {
  explicit LogParts(const LogOptions& options)
      : disk(options), read_threads(options.read_threads), writer(disk, owners) {}

  Disk disk;
  Owners owners;
  ReadThreads read_threads;
  Writer writer;
};

}  // namespace kvferry::flash
