// RequestOrder: makes the pipelined requests of one client take effect in their order, although
// reads, overwrites and updates travel on different paths.
// An overwrite is a write that does not depend on the old value, and an update is any other write.
//
// The RequestBatcher orders the requests for the ranges' logs among themselves. A client has either
// such requests in flight or others, and a request of the other kind is held, with all that follow
// it, until those are answered. The remaining rules apply to the requests outside the logs.
//
// A request waits for the client's earlier ones that share a key with it, unless both are reads or
// both are single-key updates. A request without a key waits for all of them. Reads of a client
// that has no write in flight are only counted, which keeps reads at DC_ONE cheap.
//
// Consecutive PUBLISH and SPUBLISH requests run together, because their paths keep the order.
//
// A read also waits until all earlier requests have been sent. Otherwise its reply could pause the
// store's connection before its turn, with an earlier read queued behind it.
//
// Threads: one worker.
// Lifetime: The arguments of the constructor must outlive this object, and a call must live until
//           its reply. A request that has to wait is copied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <memory_resource>
#include <unordered_map>
#include <vector>

#include "core/base/object_pool.h"
#include "core/call/call.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "core/request/client_queue.h"
#include "core/request/held_request.h"
#include "ring/dynomite/versioned_path.h"
#include "ring/service/client_table.h"
#include "ring/service/request_batcher.h"
#include "ring/topology/consistency.h"

namespace kvferry::convergence {

/// Receives the requests whose turn has come.
class OrderedTarget {
 public:
  virtual void send_in_turn(call::Call& call, const redis::Request& request,
                            const ring::LevelOverride& wanted) = 0;
  virtual void send_in_turn(call::Call& call, const memcache::Request& request,
                            const ring::LevelOverride& wanted) = 0;
  /// Predicts the path on which send_in_turn() would now send the request.
  virtual ring::LogUse log_use(const redis::Request& request,
                               const ring::LevelOverride& wanted) = 0;
  virtual ring::LogUse log_use(const memcache::Request& request,
                               const ring::LevelOverride& wanted) = 0;

 protected:
  ~OrderedTarget() = default;
};

class RequestOrder final : private call::ReplySink {
 public:
  /// Holds every request until open().
  RequestOrder(call::CallPool& calls, OrderedTarget& target, RequestBatcher& batcher);
  /// No request may be outstanding.
  ~RequestOrder();

  void open();
  /// `request` must be complete.
  void send(call::Call& call, const redis::Request& request, const ring::LevelOverride& wanted);
  void send(call::Call& call, const memcache::Request& request, const ring::LevelOverride& wanted);
  /// Runs `add`, which passes `call` to the batcher, when a request for a log would have its turn.
  /// Until then `bytes` are charged to `memory_limit`.
  void run_logged(call::Call& call, std::size_t bytes, base::Callback<void()> add);
  bool is_idle() const noexcept {
    return queues_.empty() && held_count_ == 0 && batcher_.is_idle();
  }

 private:
  /// Requests of the same mode run together, except for Exclusive.
  enum class Mode : std::uint8_t { Read, Update, Publish, Exclusive };
  /// What happens to a request that has no held one before it.
  enum class Step : std::uint8_t { Hold, Batch, OrderByKey, RunAlone };
  class Entry;

  struct Held {
    template <typename Request>
    Held(call::Call& call_in, const Request& request_in, const ring::LevelOverride& wanted_in)
        : call(call_in), request(request_in), wanted(wanted_in) {}
    Held(call::Call& call_in, std::size_t bytes_in, base::Callback<void()> add_in)
        : call(call_in), bytes(bytes_in), add(std::move(add_in)) {}
    std::size_t memory_bytes() const { return sizeof(*this) + bytes + request.copied_bytes(); }

    call::Call& call;
    request::HeldRequest request;
    ring::LevelOverride wanted;
    // Those of run_logged(), which take the place of the request.
    std::size_t bytes = 0;
    base::Callback<void()> add;
  };
  struct Unsent {
    template <typename Request>
    Unsent(Entry& entry_in, const Request& request_in) : entry(entry_in), request(request_in) {}
    std::size_t memory_bytes() const { return sizeof(*this) + request.copied_bytes(); }

    Entry& entry;
    request::HeldRequest request;
  };
  /// The requests of one client for one key, or for all its keys.
  struct Queue {
    Mode mode = Mode::Read;
    std::size_t running = 0;
    std::list<std::pair<Entry*, Mode>> waiting{};
  };
  struct Client {
    explicit Client(base::MemoryBudget& budget) : held(budget), unsent(budget) {}
    bool has_unlogged() const noexcept { return plain_reads != 0 || entries != 0; }
    bool is_holding() const noexcept { return !held.empty() || held.is_releasing(); }
    bool is_idle() const noexcept { return !has_unlogged() && !is_holding(); }

    std::uint32_t plain_reads = 0;
    std::uint32_t entries = 0;
    request::ClientQueue<Held> held;
    request::ClientQueue<Unsent> unsent;
    std::vector<Entry*> behind_plain_reads;
  };

  Client& client_of(call::ClientId id) { return clients_.of(id, calls_.budget()); }
  template <typename Request>
  void send_or_hold(call::Call& call, const Request& request, const ring::LevelOverride& wanted);
  void hold(std::unique_ptr<Held> held);
  Step next_step(call::ClientId id, ring::LogUse use);
  template <typename Request>
  void take_step(Step step, call::Call& call, const Request& request,
                 const ring::LevelOverride& wanted);
  void release_held(call::ClientId id);
  void order_by_key(call::Call& call, const redis::Request& request,
                    const ring::LevelOverride& wanted);
  void order_by_key(call::Call& call, const memcache::Request& request,
                    const ring::LevelOverride& wanted);
  bool count_plain_read(call::Call& call);
  Entry& begin_entry(call::Call& call, const ring::LevelOverride& wanted);
  template <typename Request>
  void admit(Entry& entry, Mode mode, const Request& request);
  void join(Entry& entry, std::uint64_t queue, Mode mode);
  std::unique_ptr<Unsent> take_unsent(Entry& entry);
  void leave(Entry& entry);
  void unblock(Entry& entry);
  void run_ready();

  // The replies of plain reads.
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void prefetch(const call::Call& call) const override { call.outer_sink->prefetch(call); }
  void on_blocked(call::Call& call) override { call.outer_sink->on_blocked(call); }

  call::CallPool& calls_;
  OrderedTarget& target_;
  RequestBatcher& batcher_;
  std::pmr::unsynchronized_pool_resource memory_;
  std::pmr::unordered_map<std::uint64_t, Queue> queues_{&memory_};
  ClientTable<Client> clients_;
  std::size_t held_count_ = 0;
  std::vector<call::ClientId> behind_gate_;  // The clients that wait for open().
  std::deque<Entry*> ready_;
  base::ObjectPool<Entry> entries_;
  redis::KeyPlaces places_;
  bool is_open_ = false;
  bool is_running_ready_ = false;
};

}  // namespace kvferry::convergence
