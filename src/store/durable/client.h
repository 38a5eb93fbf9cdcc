// Client: submits the jobs of one event loop to a database, and finishes them there in order.
//
// The jobs of one event-loop iteration cross to the database's thread together, and so do the
// results of one commit. The client has no limit of its own, so its user bounds outstanding().
//
// Threads: that of the loop, which never waits for the disk.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "core/net/loop.h"
#include "store/durable/job.h"
#include "store/durable/reads/read_job.h"

namespace kvferry::durable {

class Database;
class SnapshotReader;
struct Port;

class Client {
 public:
  /// `loop` must outlive the client.
  Client(net::Loop& loop, std::shared_ptr<Database> database);
  /// Outstanding jobs never finish, but they may still run.
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// Runs `job` on the database's thread. Its finish() runs on the loop, after this call returns.
  void submit(std::unique_ptr<Job> job);
  /// The same for a job that only reads. It runs within this call if the database is idle and has
  /// the data in memory, which saves two thread switches.
  void submit_read(std::unique_ptr<Job> job);

  // These let a ReadJob overtake the outstanding jobs.

  /// Runs `job` within this call if its data is in memory. It does not finish the job.
  ReadResult read_now(Job& job);
  /// Prepares read_now() for these keys of database 0.
  void prefetch(std::span<const std::string_view> keys);
  /// The job finishes after this call returns, and before any job that is submitted later.
  void finish_soon(std::unique_ptr<Job> job);
  /// Runs `job` on a thread of `path`, which must not be Path::Executor.
  void submit_beside(Path path, const std::shared_ptr<Strand>& strand,
                     std::unique_ptr<ReadJob> job);
  /// Gives spare memory back. Call it about once a second.
  void trim();

  /// Returns the number of jobs that have been submitted and have not finished.
  std::size_t outstanding() const noexcept;
  const std::shared_ptr<Database>& database() const noexcept { return database_; }

 private:
  void send_jobs();
  void finish_reads();

  net::Loop& loop_;
  std::shared_ptr<Database> database_;
  std::shared_ptr<Port> port_;
  std::vector<std::unique_ptr<Job>> unsent_;
  bool must_wake_readers_ = false;
  std::unique_ptr<SnapshotReader> reader_;
  bool was_reader_used_ = false;  // Since the last trim().
  net::Task task_;
  net::Task read_task_;
};

}  // namespace kvferry::durable
