// Lane: the requests of one client on their way through a database, with back-pressure.
//
// A reply is built whole, and its size is unknown beforehand. The database's thread therefore skips
// a lane's requests while the client has not taken kLaneReplyBytesMax of earlier replies. The lane
// submits the skipped requests again, in order, when no reply is paused any more. Other lanes go
// on.
//
// Reads may leave the executor's path. To keep their order, the lane's requests are on only one
// path at a time, and a request for another path is held until the earlier ones have finished.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "core/base/memory_budget.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/request/client_queue.h"
#include "store/durable/client.h"
#include "store/durable/exchange.h"
#include "store/local/store_hub.h"

namespace kvferry::durable {

inline constexpr std::size_t kLaneReplyBytesMax = std::size_t{4} << 20;

/// What the lanes of one target share. It must outlive them, and its client must not.
struct LaneContext {
  net::Loop* loop = nullptr;
  Client* client = nullptr;
  base::MemoryBudget* budget = nullptr;
  local::StoreHub* hub = nullptr;
  std::size_t submitted_bytes = 0;
  base::MemoryBudget unsubmitted{0};
  /// The buffers of the last read that was answered at once, which spare the next its allocations.
  std::string spare_request{};
  std::string spare_reply{};

  /// Returns the size of the requests that have no reply yet.
  std::size_t queued_bytes() const noexcept { return submitted_bytes + unsubmitted.used_bytes(); }
};

class Lane final : private call::ReplySource {
 public:
  explicit Lane(LaneContext& context);
  ~Lane();
  Lane(const Lane&) = delete;
  Lane& operator=(const Lane&) = delete;

  /// Queues the request, unless an idle lane can answer it from memory. `exchange.call` must be
  /// set, and must stay valid until it is answered.
  void send(Exchange&& exchange);
  /// Answers all calls as failed.
  void shut();
  bool is_idle() const noexcept {
    return submitted_.empty() && skipped_.empty() && held_.empty() && deliveries_.empty();
  }

 private:
  class LaneJob;
  struct Window;
  /// A reply that is passed on in parts.
  struct Delivery {
    Exchange exchange{};
    std::size_t sent_bytes = 0;  // Of this page.
  };
  using DeliveryPlace = std::list<Delivery>::iterator;

  bool may_submit(const Exchange& exchange) const noexcept;
  /// Returns false if the read needs the disk or the executor.
  bool answer_now(Exchange& exchange);
  void submit(Exchange&& exchange, bool may_read_now = true);
  void dispatch(std::unique_ptr<LaneJob> job);
  void on_finished(Exchange& exchange, bool was_skipped, const JobOutcome& outcome);
  void answer(Exchange& exchange);
  void deliver(DeliveryPlace place);
  void submit_waiting();
  void report_blocking();
  DeliveryPlace find_delivery(const call::Call& call);
  void count_reply(std::size_t bytes, bool is_held);

  // call::ReplySource
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

  LaneContext& context_;
  std::shared_ptr<Window> window_;
  std::deque<Exchange*> submitted_;   // They lie in their jobs.
  std::size_t submitted_writes_ = 0;  // Those among them that ask for Path::Executor.
  std::optional<Path> path_;  // It is empty if all submitted requests have run within submit().
  std::shared_ptr<Strand> strand_;
  request::ClientQueue<Exchange> skipped_{context_.unsubmitted};
  /// These wait for another path or behind a skipped request, and follow all skipped ones.
  request::ClientQueue<Exchange> held_{context_.unsubmitted};
  std::list<Delivery> deliveries_;
  bool has_reordered_request_ = false;  // Since the lane was last idle.
  net::Timer blocking_timer_{net::Timer::Callback::to<&Lane::report_blocking>(this)};
};

}  // namespace kvferry::durable
