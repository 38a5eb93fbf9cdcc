// ServerStore: the Store of one server, or of the embedded store, as a part of a node's store.
//
// A ServerStore keeps the contract of Store, with two exceptions. Its operations may be called only
// while it is open, and its expiry times follow the server's own clock (see ring_time.h).
//
// A Store holds data together with one version for each key. Its callbacks run once, after their
// call has returned, or never if it is destroyed first. The ring's clock is this machine's Unix
// time plus a correction that aligns it with other nodes.
//
// Threads: Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "core/base/check.h"
#include "core/base/store_keys.h"
#include "proxy/backend/server_session.h"
#include "ring/stores/channel.h"
#include "ring/stores/clock_shift.h"
#include "ring/stores/node_store.h"

namespace kvferry::convergence {

inline constexpr std::int64_t kMillisPerSecond = 1'000;

template <typename Clock>
std::int64_t millis_on() noexcept {
  return std::chrono::floor<base::Millis>(Clock::now().time_since_epoch()).count();
}

/// The event loop, log, options and clock correction that all ServerStores of a node share.
struct StoreContext {
  net::Loop& loop;
  call::CallPool& calls;
  base::Log& log;
  NodeStoreOptions options{};
  /// The milliseconds by which the ring's clock is ahead of this machine's wall clock.
  std::int64_t clock_correction_ms = 0;

  std::int64_t ring_unix_ms() const noexcept {
    return millis_on<std::chrono::system_clock>() + clock_correction_ms;
  }
  /// Returns the ring's clock minus the steady clock, which changes only when a clock is adjusted.
  std::int64_t ring_base_ms() const noexcept {
    return ring_unix_ms() - millis_on<std::chrono::steady_clock>();
  }
};

inline DatabaseLimits string_store_databases(const StoreContext& context) {
  return {.count = context.options.is_redis ? base::kStoreDatabases : 1};
}

inline constexpr std::string_view kStoreLogModule = "convergence";

/// The number of keys that scan() aims at for one page.
inline constexpr std::size_t kScanPageKeys = 512;

inline constexpr base::Millis kStoreReconnectMin{50};
inline constexpr base::Millis kStoreReconnectMax{500};
/// The size limit for the replies to one pipelined group of commands, which are held in memory
/// together.
inline constexpr std::size_t kStoreGroupBytesMax = std::size_t{2} << 30;

class ServerStore : public Store {
 public:
  void erase(const std::string& key, Done<StoreOutcome> done) final {
    install(key, Item{}, std::move(done));
  }
  /// Adds a piece of a large value that is being copied. This is called only for a store that has
  /// reported StoreOpening::takes_pieces, and such a store must override it.
  void stage(const std::string& /*key*/, const Piece& /*piece*/,
             Done<StoreOutcome> /*done*/) override {
    KVF_CHECK(false);
  }
  /// Empties one numbered database. This default is never called, because a memcached server has
  /// only one database, which wipe() empties.
  void clear(std::uint32_t /*database*/, std::string_view /*stamps*/,
             Done<StoreOutcome> /*done*/) override {
    KVF_CHECK(false);
  }
  /// Answers the query by running its Redis command, such as SCAN or DBSIZE, through read().
  void browse(const KeyQuery& query, Done<Browsed> done) override;
  /// Closes the store and fails its outstanding operations. The store later opens again by itself.
  virtual void close(std::string_view reason) = 0;
  /// Makes the next Store::open() drop the store's versions and log positions, so that the node
  /// copies its keys from the other replicas. Unlike Store::begin_refill(), this leaves closing the
  /// store to the caller.
  void begin_refill(bool is_damaged) override = 0;
  /// Applies new settings that assign no key to another server. This store is server number `index`
  /// of `place`.
  virtual void update(const StorePlace& place, std::size_t index) = 0;
  /// Returns the error with which a read-only server refuses all writes, or "".
  virtual std::string_view write_ban() const noexcept { return {}; }
  /// Whether the server is known to have no memory left.
  virtual bool is_full() const noexcept { return false; }

  ClockShift& clock_shift() noexcept { return clock_shift_; }

 protected:
  /// Notes that the server's clock shows `unix_ms` now, give or take `error`.
  void note_clock(const StoreContext& context, std::int64_t unix_ms, base::Millis error) noexcept {
    clock_shift_.on_store_reading(
        {.base_ms = unix_ms - millis_on<std::chrono::steady_clock>(), .error = error},
        context.ring_base_ms());
  }
  /// Calls note_clock() with this machine's wall clock, for a store that runs inside this process.
  void note_own_clock(const StoreContext& context) noexcept {
    note_clock(context, millis_on<std::chrono::system_clock>(), {});
  }

 private:
  ClockShift clock_shift_;
};

/// Returns the time since a request was sent, rounded up. The data in the request's reply is at
/// most that old.
inline base::Millis time_since(base::SteadyTime sent_at) noexcept {
  return std::chrono::ceil<base::Millis>(std::chrono::steady_clock::now() - sent_at);
}

/// Returns the connection settings for server `index`, which must be one of the pool's servers.
inline backend::SessionSetup session_setup(const pool::PoolSnapshot& pool, std::size_t index) {
  KVF_CHECK(index < pool.options.servers.size());
  const backend::PoolOptions& options = pool.options;
  return {.endpoint = {index < pool.addresses.size() ? pool.addresses[index] : net::Address(),
                       pool.tls_of(index), options.servers[index].host,
                       backend::greeting_of(options, options.servers[index]), options.protocol},
          .opening_timeout =
              std::max(options.connect_timeout, options.timeout.value_or(base::Millis(0))),
          .timeout = options.timeout,
          .backoff_min = kStoreReconnectMin,
          .backoff_max = kStoreReconnectMax,
          .input_bytes_max = kStoreGroupBytesMax};
}

// In the four factory functions below, `context` must outlive the returned store.
std::unique_ptr<ServerStore> make_redis_store(const StoreContext& context,
                                              const pool::PoolSnapshot& pool, std::size_t index);
std::unique_ptr<ServerStore> make_memcached_store(const StoreContext& context,
                                                  const pool::PoolSnapshot& pool,
                                                  std::size_t index);
std::unique_ptr<ServerStore> make_embedded_store(const StoreContext& context,
                                                 const StorePlace& place);
std::unique_ptr<ServerStore> make_durable_store(const StoreContext& context,
                                                const StorePlace& place);

}  // namespace kvferry::convergence
