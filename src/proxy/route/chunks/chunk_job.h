// ChunkJob takes one request of a ChunksRoute through its steps.
//
//   store():   set the chunks --> store the index --refused--> delete the chunks
//                             \--error--> delete the old value, if the request would overwrite it
//   read():    get the chunks --> touch them, if the request sets an expiry time
//                             \--incomplete--> read the index again --unchanged--> delete it
//   touch():   get the item --> touch it --an index--> touch the chunks
//   extend():  get the item's flags --no index--> append or prepend
//
// Lifetime:  The job ends by calling its owner, which answers the run and destroys the job. That
//            may happen within any function here.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/route/chunks/chunk_transfer.h"

namespace kvferry::route {

class ChunkJobOwner {
 public:
  /// `answer` is the client's reply. If it is empty, the child's last reply is.
  virtual void on_job_done(RouteRun& run, std::string_view answer, call::Failure failure) = 0;

 protected:
  ~ChunkJobOwner() = default;
};

class ChunkJob {
 public:
  ChunkJob(const RouteSetup& setup, RouteRun& run, ChunkJobOwner& owner)
      : run_(run), owner_(owner), transfer_(setup, run, [this] { resume(); }) {}

  // Exactly one of these four starts the job.

  /// No other write may use `id`.
  void store(std::size_t chunk_bytes, std::uint64_t id);
  /// The child must have answered the run's read with an index.
  void read();
  void touch();
  void extend();

  /// Continues after the child's reply to the run.
  void resume() { (this->*next_)(); }

 private:
  using Step = void (ChunkJob::*)();

  void on_chunks_stored();
  void on_index_stored();
  void on_chunks_read();
  void drop_index();
  void on_index_reread();
  void delete_item();
  /// Returns whether the child has refused the last request for being a meta command.
  bool lacks_meta_commands() const;
  void on_item_read();
  void on_item_touched();
  void touch_chunks();
  void on_chunks_touched();
  void on_flags_read();

  const memcache::Request& asked() const { return run_.request().shown(); }
  const request::RouteReply& reply() const { return run_.context().reply(0); }
  /// Makes the transfer's error the answer. Returns false if it has none.
  bool take_error();
  void transfer(const ChunkPlan& plan, Step next);
  void send(request::RouteRequest& request, Step next);
  void send_line(std::string_view line, Step next);
  void refuse(std::string_view line);
  void finish() { owner_.on_job_done(run_, answer_, failure_); }

  RouteRun& run_;
  ChunkJobOwner& owner_;
  ChunkTransfer transfer_;
  Step next_ = nullptr;
  ChunkIndex index_;  // Its count is 0 if the item is not a valid index.
  request::RouteRequest index_request_;
  std::string answer_;
  call::Failure failure_;
};

}  // namespace kvferry::route
