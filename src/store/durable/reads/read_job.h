// ReadJob: a job that is expected only to read, and may therefore run beside the other jobs.
//
// It sees the data of one commit, which includes every job that had finished before it was
// submitted. It has no order with the jobs that are outstanding. Any thread may call run().
#pragma once

#include <cstdint>
#include <deque>
#include <memory>

#include "store/durable/job.h"

namespace kvferry::durable {

struct Port;

/// Where a job runs.
enum class Path : std::uint8_t {
  Executor,  // In one order with all writes.
  Lookups,   // On the threads for short reads.
  Listings,  // On the threads for reads of all keys.
};

enum class ReadResult : std::uint8_t {
  Done,
  NeedsDisk,
  Declined,  // What the job has read is void, and it must run in another way.
};

class ReadJob : public Job {
 public:
  /// Reports that only the executor can run the job. The call comes before the next job of its
  /// strand runs. The job then finishes as Done, and its owner must submit the work again.
  virtual void decline() = 0;
};

/// Jobs that run and finish in order. All outstanding jobs of a strand must have the same path. The
/// fields belong to the ReadPool of that path.
struct Strand {
  std::deque<std::unique_ptr<ReadJob>> jobs{};
  std::shared_ptr<Port> port{};  // It is set while the strand is queued or running.
};

}  // namespace kvferry::durable
