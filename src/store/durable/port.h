// Port: the way on which finished jobs return to the event loop of their client.
//
// Threads: finish_jobs() may run on any thread. `mutex` guards `finished` and `syncing`, and
//          `outstanding` and `is_closed` belong to the loop.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "core/net/mailbox.h"
#include "store/durable/job.h"

namespace kvferry::durable {

/// A job that has an error has been decided, and does not run again.
struct Verdict {
  JobStatus status = JobStatus::Done;
  std::shared_ptr<const std::string> error{};
};

struct Port {
  struct Finished {
    std::unique_ptr<Job> job{};
    Verdict verdict{};
  };

  std::shared_ptr<net::Mailbox> mailbox;
  std::size_t outstanding = 0;
  bool is_closed = false;

  std::mutex mutex;
  std::vector<Finished> finished;
  std::vector<Job*> syncing;  // Their commit has begun, and they have not finished.
};

/// A job on its way through the database.
struct QueuedJob {
  std::unique_ptr<Job> job{};
  std::shared_ptr<Port> port{};
  Verdict verdict{};
  bool has_written = false;
};

/// Finishes the jobs that have come back. It must run on the port's loop.
void deliver_finished(Port& port);

/// Has Job::on_syncing() called for those of a commit's jobs that have written, and want it.
void announce_sync(std::span<const QueuedJob> jobs);

/// Sends the jobs back to their ports, in order.
/// It moves each job out of `jobs`. Job::finish() runs later on the loop, unless the port is
/// closed.
void finish_jobs(std::span<QueuedJob> jobs);

}  // namespace kvferry::durable
