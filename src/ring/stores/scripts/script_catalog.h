// ScriptCatalog: the scripts and function libraries that a node knows.
//
// The scripts are a cache, as in a Redis server. They are numbered as they arrive, so that a server
// or a peer can be sent the scripts that it lacks. Each library has a modification time, and a
// deleted library leaves a tombstone, so nodes that merge their libraries in any order end with the
// same set.
//
// The catalog also decides which scripts the servers cache, because Redis before 7.4 never evicts a
// script. Only SCRIPT FLUSH could free that memory, and it would remove the scripts of the server's
// other users too. The fuller the cache is, the more calls a script therefore needs before it is
// cached.
//
// Threads: Only the engine's thread may use `libraries` and `servers`. Any thread may use the rest.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/protocol/redis_commands/script_cache.h"

namespace kvferry::convergence {

/// A batch of scripts for a server or a peer takes no further script once it has this many bytes.
inline constexpr std::size_t kScriptPageBytesMax = std::size_t{512} << 10;
/// After each SCRIPT FLUSH, the node sends at most this many scripts to a server with SCRIPT LOAD,
/// because the server never evicts those. Replication does not need the loaded scripts, and an
/// application with more scripts probably generates them.
inline constexpr std::uint64_t kLoadedScriptsMax = 256;
/// With each step of this size that a server's script cache grows, a script needs twice as many
/// calls before the node lets the server cache it. For example, it needs 4 calls at 1 MiB.
inline constexpr std::uint64_t kCachedScriptBytesStep = std::uint64_t{512} << 10;
/// The node adds no script to a server whose cached script texts have this size, unless the servers
/// evict scripts. Once compiled, the scripts take about four times as much memory.
inline constexpr std::uint64_t kCachedScriptBytesMax = std::uint64_t{8} << 20;
/// The node stops sending SCRIPT LOAD once a server's cached script texts have this size. The rest
/// of the cache is left for the wrapped scripts (see RedisRecorder) that the ring really runs.
inline constexpr std::uint64_t kLoadedScriptBytesMax = 2 * kCachedScriptBytesStep;
/// The catalog remembers at most this many deleted libraries, and drops the oldest tombstones
/// first.
inline constexpr std::size_t kDeletedLibrariesMax = 1024;

struct Library {
  std::string name{};
  /// The time of the last change in Unix milliseconds, or 0 if the node found the library in a
  /// server.
  std::uint64_t time = 0;
  std::string code{};  // The library's source code, or empty if the library has been deleted.

  static auto fields(auto& self) { return std::tie(self.name, self.time, self.code); }
};

class LibrarySet {
 public:
  /// Merges `others` into this set, and keeps the later version of each library.
  void merge(std::span<const Library> others);
  /// Sets the code of the library `name`, with a modification time that is later than that of any
  /// known version, so that the change wins each merge().
  void change(std::string_view name, std::string_view code, std::uint64_t unix_ms);
  /// Returns null for an unknown name.
  const Library* find(std::string_view name) const;
  const std::vector<Library>& all() const noexcept { return all_; }
  /// Returns a hash that is equal for equal sets, and 0 for the empty set.
  std::uint64_t hash() const noexcept { return hash_; }

  /// Serializes the set, as the value of the Redis key `kvf:functions`.
  std::string stored_form() const;
  /// Merges a result of stored_form() into this set, or returns false if `value` has another
  /// format.
  bool merge_stored(std::string_view value);

 private:
  std::vector<Library> all_;  // Sorted by name.
  std::uint64_t hash_ = 0;
};

/// The message, used as both request and reply, with which two nodes exchange their scripts and
/// function libraries.
struct ScriptUpdate {
  /// Identifies the sender's script cache, and changes when that cache is lost or flushed. It is 0
  /// for a short time after a flush, while the sender accepts no scripts.
  std::uint64_t cache_id = 0;
  bool has_overflowed = false;
  /// In a request, asks the receiver to install the libraries in its servers before it replies. In
  /// a reply, confirms that installation.
  bool is_stored = false;
  std::uint64_t libraries_hash = 0;
  /// All libraries of the sender, or none if the receiver is known to have the same set.
  std::vector<Library> libraries{};
  /// The bodies of scripts that the receiver may lack. A reply has none.
  std::vector<std::string> scripts{};
  /// In a request, a FUNCTION command that the receiver should run, because the sender's store is
  /// down. In the reply, the command's reply, which is empty if the outcome is unknown. It needs
  /// peer protocol 8.
  std::optional<std::string> delegated{};

  static auto fields(auto& self) {
    return std::tie(self.cache_id, self.has_overflowed, self.is_stored, self.libraries_hash,
                    self.libraries, self.scripts, self.delegated);
  }
};

class ScriptInstaller;

class ScriptCatalog {
 public:
  std::shared_ptr<const std::string> find(const redis::ScriptDigest& digest) {
    return cache_.find(digest);
  }
  /// Adds a script, and returns whether it is new. A script from a peer is dropped if it would
  /// evict another script, because the nodes would otherwise pass scripts around forever.
  bool add(std::string_view body, bool is_from_peer = false);
  /// Removes all scripts.
  void flush();
  std::uint64_t flushes() const noexcept { return cache_.clears(); }
  /// Whether a full cache has evicted or refused a script since the last flush().
  bool has_overflowed() const noexcept { return has_overflowed_; }

  std::uint64_t last_number() const noexcept { return last_number_; }
  /// Returns the highest sequence number of a script that the node sends to its servers with SCRIPT
  /// LOAD. Later scripts exceed kLoadedScriptsMax.
  std::uint64_t last_loaded_number() const noexcept { return flushed_number_ + kLoadedScriptsMax; }
  /// Returns the bodies of the scripts whose sequence numbers are above `cursor` and at most
  /// `last`, up to about kScriptPageBytesMax. Advances `cursor` past those scripts.
  std::vector<std::string> page_after(
      std::uint64_t& cursor, std::uint64_t last = std::numeric_limits<std::uint64_t>::max());
  /// Whether each node that may be running has all scripts of this node, so that a forwarded call
  /// needs only the script's SHA-1.
  bool is_spread() const noexcept { return spread_number == last_number_; }

  /// Records a measurement of the servers' script caches. `cached_bytes` is the size of the script
  /// texts in the fullest cache, and `evicts` is whether all servers evict the scripts of EVAL.
  void on_measured(std::uint64_t cached_bytes, bool evicts) noexcept;
  /// Adds a newly cached script to the estimated size of the servers' script cache. The next
  /// on_measured() replaces the estimate.
  void on_cached(std::size_t bytes) noexcept { cached_bytes_ += bytes; }
  /// Whether the servers' script caches are empty enough for a script that has been called `calls`
  /// times.
  bool may_cache(std::uint64_t calls) const noexcept;
  /// Whether the servers have room for SCRIPT LOAD, whose scripts no server evicts.
  bool may_load() const noexcept { return cached_bytes_ < kLoadedScriptBytesMax; }

  /// Returns a sequence number for a FUNCTION LIST WITHCODE command that is about to be sent. Pass
  /// the number to end_listing().
  std::uint64_t begin_listing() noexcept { return ++listings_begun_; }
  /// Keeps the reply to FUNCTION LIST WITHCODE, unless the reply to a later listing has already
  /// arrived. `number` is from begin_listing(). An error reply sets `forbids_listing`.
  void end_listing(std::uint64_t number, std::string_view reply);
  /// Returns the latest reply to FUNCTION LIST WITHCODE, from which the node takes the source code
  /// for FCALL. The result is never null.
  std::shared_ptr<const std::string> listing();
  std::uint64_t listing_changes() const noexcept { return listing_changes_; }

  /// Each node that may be running has the scripts of this node up to this sequence number.
  std::atomic<std::uint64_t> spread_number{0};
  /// Whether the ring orders its writes through replicated logs. While this is false, the nodes
  /// neither exchange nor install scripts or libraries.
  std::atomic<bool> is_active{false};
  /// Whether the ring is switching to `convergence: on`, the setting that enables versions and
  /// replicated logs. Members that have not switched may still send EVALSHA for scripts that only
  /// the Redis servers know.
  std::atomic<bool> is_converting{false};
  std::atomic<bool> has_servers{false};      // Whether the node's store consists of Redis servers.
  std::atomic<bool> forbids_listing{false};  // Whether the Redis servers refuse FUNCTION LIST.
  /// Whether the node may change the servers' scripts and libraries. This is false until the node
  /// has verified that the servers' data belongs to this ring, so that another ring's server keeps
  /// its libraries.
  bool may_use_servers = true;
  /// How often an operator has resolved a split of the ring with `ring force`, and so made this
  /// node discard its data in favor of another node's. The libraries are discarded each time too.
  std::uint32_t histories_given_up = 0;
  /// Whether the node uses the embedded or the durable store, which hold only strings.
  std::atomic<bool> holds_strings{false};
  /// Whether the ring's keys are divided among more than one set of replicas.
  std::atomic<bool> has_several_ranges{false};
  LibrarySet libraries;
  /// One installer for each Redis server. Each installer adds and removes itself.
  std::vector<ScriptInstaller*> servers;

 private:
  redis::ScriptCache cache_;
  std::mutex mutex_;
  std::map<std::uint64_t, std::weak_ptr<const std::string>> by_number_;
  /// When `by_number_` reaches this size, add() removes the entries of evicted scripts.
  std::size_t sweep_size_ = 0;
  std::atomic<std::uint64_t> last_number_{0};
  std::atomic<std::uint64_t> flushed_number_{0};
  std::atomic<bool> has_overflowed_{false};
  std::atomic<std::uint64_t> cached_bytes_{0};
  std::atomic<bool> servers_evict_{false};
  std::atomic<std::uint64_t> listings_begun_{0};
  std::atomic<std::uint64_t> listing_changes_{0};
  /// The number that begin_listing() returned for the reply in `listing_`.
  std::uint64_t listing_number_ = 0;
  std::shared_ptr<const std::string> listing_ = std::make_shared<const std::string>();
};

}  // namespace kvferry::convergence
