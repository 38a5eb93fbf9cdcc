// ClientRegistry lists the Redis clients of all workers, for the CLIENT commands.
//
// Each client has a ClientInfo, which its worker writes and any thread may read. To act on a client
// of another worker, post work to the loop that owns it.
//
// Threads:   Any thread may use it. Its lock is taken when clients connect or disconnect and by
//            commands such as CLIENT LIST, but not for ordinary requests.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/net/mailbox.h"

namespace kvferry::front {

class RespConnection;

/// Converts a time of the event loop to the milliseconds that a ClientInfo stores.
inline std::int64_t steady_ms(base::SteadyTime time) noexcept {
  return std::chrono::duration_cast<base::Millis>(time.time_since_epoch()).count();
}

/// The public state of one client, as CLIENT LIST shows it.
class ClientInfo {
 public:
  struct Texts {
    std::string address;
    std::string local_address;
    std::string name;
    std::string lib_name;
    std::string lib_version;
    std::string user = "default";
    std::string pool;  // What its listener serves, as Reach names it.
    int descriptor = -1;
    std::string tracking_flags;  // As CLIENT LIST shows them.
    std::int64_t redirect = -1;  // As CLIENT GETREDIR returns it.
  };

  ClientInfo(std::uint64_t id, std::shared_ptr<net::Mailbox> owner, std::int64_t born_ms) noexcept
      : id_(id), owner_(std::move(owner)), born_ms_(born_ms), active_ms_(born_ms) {}

  /// Takes the owner, the age and the texts of `other`.
  ClientInfo(std::uint64_t id, const ClientInfo& other)
      : ClientInfo(id, other.owner_, other.born_ms_) {
    texts_ = other.texts();
  }

  std::uint64_t id() const noexcept { return id_; }

  Texts texts() const {
    const std::lock_guard lock(mutex_);
    return texts_;
  }
  std::string name() const {
    const std::lock_guard lock(mutex_);
    return texts_.name;
  }
  /// Calls `edit` under this object's lock, so it must not call texts(), name() or edit_texts().
  void edit_texts(const std::function<void(Texts&)>& edit) {
    const std::lock_guard lock(mutex_);
    edit(texts_);
  }

  // The owning worker calls these, note_command() for every request.
  void note_command(std::uint16_t command, std::int64_t now_ms) noexcept {
    command_.store(command, std::memory_order_relaxed);
    active_ms_.store(now_ms, std::memory_order_relaxed);
  }
  void note_database(std::uint32_t database) noexcept {
    database_.store(database, std::memory_order_relaxed);
  }
  void note_version(std::uint8_t version) noexcept {
    version_.store(version, std::memory_order_relaxed);
  }
  void note_monitor(bool is_monitor) noexcept {
    is_monitor_.store(is_monitor, std::memory_order_relaxed);
  }
  /// Another client has named it in CLIENT TRACKING ... REDIRECT. Any worker may call this.
  void note_redirect_target() noexcept { is_redirect_target_.store(true); }
  bool is_redirect_target() const noexcept { return is_redirect_target_.load(); }
  /// Sets the numbers of subscribed channels, patterns and shard channels.
  void note_subscriptions(const std::array<std::uint32_t, 3>& counts) noexcept {
    for (std::size_t i = 0; i < counts.size(); ++i) {
      subscriptions_[i].store(counts[i], std::memory_order_relaxed);
    }
  }
  /// Sets the number of commands queued after MULTI, or -1 outside a transaction.
  void note_queued(std::int32_t commands) noexcept {
    queued_.store(commands, std::memory_order_relaxed);
  }

  /// Sets whether the client is in a blocking command.
  void note_waiting(bool is_waiting) noexcept {
    is_waiting_.store(is_waiting, std::memory_order_relaxed);
  }
  /// Sets the sizes of the unparsed input and the unsent output.
  void note_buffers(std::size_t input_bytes, std::size_t output_bytes) noexcept {
    input_bytes_.store(input_bytes, std::memory_order_relaxed);
    output_bytes_.store(output_bytes, std::memory_order_relaxed);
  }

  std::uint16_t command() const noexcept { return command_.load(std::memory_order_relaxed); }
  std::int64_t born_ms() const noexcept { return born_ms_; }
  std::int64_t active_ms() const noexcept { return active_ms_.load(std::memory_order_relaxed); }
  std::uint32_t database() const noexcept { return database_.load(std::memory_order_relaxed); }
  std::uint8_t version() const noexcept { return version_.load(std::memory_order_relaxed); }
  std::size_t input_bytes() const noexcept { return input_bytes_.load(std::memory_order_relaxed); }
  std::size_t output_bytes() const noexcept {
    return output_bytes_.load(std::memory_order_relaxed);
  }
  bool is_monitor() const noexcept { return is_monitor_.load(std::memory_order_relaxed); }
  std::array<std::uint32_t, 3> subscriptions() const noexcept {
    return {subscriptions_[0].load(std::memory_order_relaxed),
            subscriptions_[1].load(std::memory_order_relaxed),
            subscriptions_[2].load(std::memory_order_relaxed)};
  }
  std::int32_t queued() const noexcept { return queued_.load(std::memory_order_relaxed); }
  bool is_waiting() const noexcept { return is_waiting_.load(std::memory_order_relaxed); }

  /// Runs `work` on the worker that owns the client of `client_info`, unless the client is gone by
  /// then.
  static void post(const std::shared_ptr<ClientInfo>& client_info,
                   std::function<void(RespConnection&)> work);
  /// Runs `work` for the client of each of `clients`, on the worker that owns it, then `done` on
  /// any thread.
  static void post_all(const std::vector<std::shared_ptr<ClientInfo>>& clients,
                       const std::function<void(RespConnection&)>& work,
                       std::function<void()> done);
  /// Only the owning worker may call this. `client` is null once it has disconnected.
  void set_client(RespConnection* client) noexcept { client_ = client; }

 private:
  const std::uint64_t id_;
  const std::shared_ptr<net::Mailbox> owner_;
  const std::int64_t born_ms_;
  std::atomic<std::int64_t> active_ms_;
  std::atomic<std::uint32_t> database_{0};
  std::array<std::atomic<std::uint32_t>, 3> subscriptions_{};
  std::atomic<std::int32_t> queued_{-1};
  std::atomic<std::uint16_t> command_{0};
  std::atomic<std::uint8_t> version_{2};
  std::atomic<bool> is_waiting_{false};
  std::atomic<bool> is_monitor_{false};
  std::atomic<bool> is_redirect_target_{false};
  std::atomic<std::size_t> input_bytes_{0};
  std::atomic<std::size_t> output_bytes_{0};
  mutable std::mutex mutex_;
  Texts texts_;
  RespConnection* client_ = nullptr;  // Only the owning worker uses it.
};

class ClientRegistry {
 public:
  /// Adds a client and returns its ClientInfo. Ids increase and are never reused.
  std::shared_ptr<ClientInfo> enter(std::shared_ptr<net::Mailbox> owner, std::int64_t now_ms);
  void leave(const ClientInfo& client_info);
  /// Returns all clients in order of their ids.
  std::vector<std::shared_ptr<ClientInfo>> list() const;
  /// Returns null if no client has `id`.
  std::shared_ptr<ClientInfo> find(std::uint64_t id) const;

  // A client keeps its id in an upgrade in place.
  std::uint64_t last_id() const;
  /// Reserves the predecessor's ids. Call this before the first client enters.
  void skip_ids_up_to(std::uint64_t id);
  /// Replaces the ClientInfo of a client that has just entered with one that has the reserved `id`.
  std::shared_ptr<ClientInfo> renumber(const ClientInfo& client_info, std::uint64_t id);

 private:
  mutable std::mutex mutex_;
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, std::shared_ptr<ClientInfo>> clients_;
};

}  // namespace kvferry::front
