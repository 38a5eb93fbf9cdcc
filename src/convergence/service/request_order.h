// RequestOrder: makes the pipelined requests of one client take effect in their order, although
// reads, overwrites and updates travel on different paths.
// An overwrite is a write that does not depend on the old value, and an update is any other write.
//
// A request waits for the client's earlier ones that share a key with it, unless both are reads or
// both are single-key updates. A request without a key waits for all of them. Reads of a client
// that has no write in flight are only counted, which keeps reads at DC_ONE cheap.
//
// A read also waits until all earlier requests have been sent. Otherwise its reply could pause the
// store's connection before its turn, with an earlier read queued behind it.
//
// Threads: one worker.
// Lifetime: The CallPool and the target must outlive this object, and a call must live until its
//           reply. A request that has to wait is copied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <memory_resource>
#include <unordered_map>
#include <vector>

#include "base/object_pool.h"
#include "call/call.h"
#include "protocol/redis_commands/key_places.h"
#include "protocol/redis_commands/request.h"
#include "request/client_queue.h"
#include "request/held_request.h"
#include "ring/topology/consistency.h"

namespace kvferry::convergence {

/// Receives the requests whose turn has come.
class OrderedTarget {
 public:
  virtual void send_in_turn(call::Call& call, const redis::Request& request,
                            const ring::LevelOverride& wanted) = 0;
  virtual void send_in_turn(call::Call& call, const memcache::Request& request,
                            const ring::LevelOverride& wanted) = 0;

 protected:
  ~OrderedTarget() = default;
};

class RequestOrder final : private call::ReplySink {
 public:
  /// Holds every request until open().
  RequestOrder(call::CallPool& calls, OrderedTarget& target);
  /// No request may be outstanding.
  ~RequestOrder();

  void open();
  /// `request` must be complete.
  void send(call::Call& call, const redis::Request& request, const ring::LevelOverride& wanted);
  void send(call::Call& call, const memcache::Request& request, const ring::LevelOverride& wanted);
  bool is_idle() const noexcept { return queues_.empty(); }

 private:
  /// Requests of the same mode run together, except for Exclusive.
  enum class Mode : std::uint8_t { Read, Update, Exclusive };
  class Entry;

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
    explicit Client(base::MemoryBudget& budget) : unsent(budget) {}
    std::uint32_t plain_reads = 0;
    std::uint32_t entries = 0;
    request::ClientQueue<Unsent> unsent;
    std::vector<Entry*> behind_plain_reads;
  };
  /// Idle clients are forgotten when there are this many, or twice as many as were left last time.
  static constexpr std::size_t kClientsKeptMin = 1024;

  Client& client_of(const call::Call& call);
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
  std::pmr::unsynchronized_pool_resource memory_;
  std::pmr::unordered_map<std::uint64_t, Queue> queues_{&memory_};
  std::unordered_map<call::ClientId, Client> clients_;
  std::size_t clients_kept_ = kClientsKeptMin;
  // A client's requests and replies come in runs.
  call::ClientId last_id_ = 0;
  Client* last_client_ = nullptr;
  std::vector<Entry*> behind_gate_;
  std::deque<Entry*> ready_;
  base::ObjectPool<Entry> entries_;
  redis::KeyPlaces places_;
  bool is_open_ = false;
  bool is_running_ready_ = false;
};

}  // namespace kvferry::convergence
