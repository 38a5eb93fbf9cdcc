// Job: one atomic piece of work for a durable database.
//
//   Client::submit() --> run() on the database's thread --> commit --> finish() on the client's
//
// Jobs run one at a time, and the jobs of one client run and finish in the order of their
// submission. All changes of a job reach the disk together or not at all. A job finishes only when
// its own changes, and all changes that it could see, are committed.
//
// Lifetime: if its client is destroyed first, a job may still run, but it never finishes, and any
//           thread may destroy it. run() and the destructor must therefore touch only the job.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::durable {

class Transaction;

enum class JobStatus : std::uint8_t {
  Done,
  /// The job changed nothing, and what it has read is void. Either it tried to write while the
  /// database refuses writes or has no room, or it met data that cannot be read, or the database is
  /// closed.
  Refused,
  /// The commit of the job's changes failed. No job will see them, unless the process ends before
  /// the database accepts writes again: then the next process may find all of them.
  Failed,
};

struct JobOutcome {
  JobStatus status = JobStatus::Done;
  /// Unless the job is Done, one line that gives a client the reason. It is valid during finish().
  std::string_view error{};
};

class Job {
 public:
  virtual ~Job() = default;

  /// Runs on the database's thread. A job that has changed nothing runs again if it may have seen
  /// changes whose commit failed, and so does a job that was undone to wait for disk space. run()
  /// must therefore replace its earlier results. A refused job may not have run at all.
  virtual void run(Transaction& transaction) = 0;
  /// Whether the job needs on_syncing(). Any thread may ask.
  virtual bool wants_sync_notice() const noexcept { return false; }
  /// May run on the client's thread before finish(), while the commit of the job's changes waits
  /// for its fsync. The job then does not run again, and ends as Done or Failed.
  virtual void on_syncing() {}
  /// Runs on the client's thread, never within submit(). It may submit jobs, or destroy the client.
  virtual void finish(const JobOutcome& outcome) = 0;
};

}  // namespace kvferry::durable
