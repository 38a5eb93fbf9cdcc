// EnginePort carries one worker's jobs to the replication engine: the requests of the worker's
// clients, and the messages that arrive from peers. A call must
// live until it is answered, which may happen before run_keyless() or send() returns.
//
// The engine runs on the first worker, whose port calls the engine directly. The port of any other
// worker collects its jobs until the end of the event-loop iteration, and posts them as one mailbox
// message. The results return in the same way.
//
// Memory:  The engine's copies of the outstanding jobs are charged to `memory_limit`. Batches are
// the exception, because the RequestBatcher charges them.
// Threads: Each object belongs to one worker thread, and only that thread uses it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "core/base/memory_budget.h"
#include "core/base/slots.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "ring/peer/peer_service.h"
#include "ring/service/engine_call.h"
#include "ring/service/hub.h"
#include "ring/service/request_batcher.h"

namespace kvferry::convergence {

class EnginePort final : public ring::MessageTarget, public BatchTarget {
 public:
  /// `hub` and `loop` must outlive the port.
  EnginePort(Hub& hub, net::Loop& loop, bool is_redis);
  /// Every call must have been answered before the port is destroyed.
  ~EnginePort();

  /// Lets the port call the engine directly. Only the first worker, which runs the engine, calls
  /// this function. `runner` must live until shut().
  void set_runner(EngineRunner* runner) noexcept { runner_ = runner; }
  /// Runs an operation that has no keys, such as a flush or a SCAN, on the engine. Answers `call`
  /// with the store's reply, or with the ring's error.
  void run_keyless(call::Call& call, Operation operation);
  void send(call::Call& call, dnode::FrameType type, std::string_view payload) override;
  void post(std::string_view payload) override;
  /// Returns true if `request` is the greeting of a peer's engine (hello.h) and this is not the
  /// first worker. The connection then moves to the first worker, so that its messages need no
  /// thread hop.
  bool claims_connection(std::string_view request) const override;
  bool move_connection(int fd, std::string_view input) override;
  void submit(RequestBatch batch, BatchHandler done) override;
  void flush() override;
  /// Returns a new id for a blocking command's wait (Attempt::ticket). No other worker or process
  /// is likely to use the same id.
  std::uint64_t next_ticket() noexcept { return ++last_ticket_; }
  /// Makes the blocking command (such as BLPOP) with the id `ticket` stop waiting, as if it had
  /// timed out. The command then replies that it has found nothing, unless a try that is already in
  /// progress finds an element.
  void end_wait(std::uint64_t ticket);

  /// Fails all outstanding calls, and makes all later calls fail too.
  void shut();
  bool is_idle() const noexcept { return waiting_.empty() && batches_.empty(); }

 private:
  struct Waiting {
    call::Call* call = nullptr;
    /// The kind of a client's operation. Not set if the call carries a peer's message.
    std::optional<Operation::Kind> kind{};
    std::size_t bytes = 0;
  };
  struct OpenBatch {
    BatchHandler done{};
    std::size_t size = 0;
  };
  struct PeerRequest {
    MessageType type;
    std::string payload;
  };
  struct PeerNotification {
    std::string payload;
  };
  struct WaitEnd {
    std::uint64_t ticket = 0;
  };
  struct Job {
    /// The job's index in batches_ or waiting_. Unused for PeerNotification and WaitEnd, which get
    /// no reply.
    std::uint32_t slot = 0;
    std::variant<Operation, RequestBatch, PeerRequest, PeerNotification, WaitEnd> work{};
  };
  class Return;

  /// Registers `call` in waiting_, charges its memory, and returns its index there. `request_bytes`
  /// is the size of the call's command or payload.
  std::uint32_t admit(call::Call& call, std::optional<Operation::Kind> kind,
                      std::size_t request_bytes);
  void enqueue(Job job);
  void refuse(const Job& job);
  void finish(std::uint32_t slot, Outcome outcome, std::string_view reply);
  void finish_batch(std::uint32_t slot, BatchResult&& result);
  void fail_batch(std::uint32_t slot, Outcome outcome);

  Hub& hub_;
  net::Loop& loop_;
  EngineRunner* runner_ = nullptr;
  base::Slots<Waiting> waiting_;
  base::Slots<OpenBatch> batches_;
  std::vector<Job> outbox_;
  std::shared_ptr<Return> return_;
  net::Task flush_task_{net::Task::Callback::to<&EnginePort::flush>(this)};
  /// The memory charged to `memory_limit`: the sum of Waiting::bytes over waiting_.
  base::SteppedCharge charge_;
  /// The total payload size of the PeerNotification jobs in outbox_.
  std::size_t posted_bytes_ = 0;
  std::uint64_t last_ticket_;
  bool is_redis_;
  bool is_shut_ = false;
};

}  // namespace kvferry::convergence
