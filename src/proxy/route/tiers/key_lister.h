// KeyLister lists the keys of some servers, one server after another and in batches.
//
// A Redis server gets INFO keyspace, and then SCAN for each database that has keys. A memcached
// server gets `lru_crawler metadump hash`. Both return every key that exists from their start to
// their end. A paused dump would block the server, so a batch is a whole dump, or else is cut off.
//
// Lifetime: The pools, the loop and the calls must outlive it. It may be destroyed only when idle.
// Threads:  It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/delegate.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"

namespace kvferry::route {

/// A dump is cut off when the keys that it has kept need this much memory.
inline constexpr std::size_t kListedBytesMax = std::size_t{64} << 20;

struct ListedServer {
  call::Target* pool = nullptr;  // A pool of servers.
  std::uint32_t index = 0;
  std::uint32_t slice = 0;  // The lister's user may list a server once for each slice of its keys.
};

struct KeyBatch {
  ListedServer server{};
  std::uint32_t database = 0;  // The clients' number for it.
  std::vector<std::string> keys{};
  std::string error{};  // If it is not empty, the server may have further keys.
  bool is_cut = false;  // The same, because of kListedBytesMax.
};

class KeyLister final : private call::ReplySink {
 public:
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    bool is_redis = false;
    /// Selects the keys that batch() keeps. The server and the database of batch() are set.
    base::Delegate<bool(std::string_view key)> is_wanted;
    net::Task& on_listed;  // It is deferred when the lister has become idle.
  };

  explicit KeyLister(const Setup& setup);
  virtual ~KeyLister() = default;

  /// Begins with the first of `servers`, and leaves out the databases below `first_database`. This
  /// and list_next() require is_idle().
  void rewind(std::vector<ListedServer> servers, std::uint32_t first_database);
  /// Starts to replace batch(), which may stay empty. Returns false after the last server.
  bool list_next();
  /// Ends a dump early. The reply of a Redis server is still awaited.
  void cancel();
  bool is_idle() const { return call_ == nullptr; }
  KeyBatch& batch() { return batch_; }
  /// Returns the size of the memcached item for which `is_wanted` is being called.
  std::uint64_t item_bytes() const { return item_bytes_; }

 private:
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void ask_redis();
  void take_databases();
  void take_scanned();
  void take_dumped(std::string_view lines);
  void keep(std::string_view key);

  Setup setup_;
  KeyBatch batch_;
  std::size_t batch_bytes_ = 0;
  std::uint64_t item_bytes_ = 0;
  std::vector<ListedServer> servers_;
  std::size_t server_ = 0;  // An index in `servers_`.
  std::uint32_t first_database_ = 0;
  std::vector<std::uint32_t> databases_;  // Those of `server_` that are not scanned to their end.
  std::string cursor_;                    // In the last of them.
  call::Call* call_ = nullptr;
  std::string reply_;
  net::Task cancel_task_;
};

}  // namespace kvferry::route
