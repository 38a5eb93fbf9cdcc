// MemcachedDump: Store::scan() for memcached, by `lru_crawler metadump` on a connection of its own.
//
// The connection is read only while a page is wanted, so the server's crawler waits for the engine.
// The crawler follows the LRUs, so a walk can miss an item that moves between them meanwhile.
//
// Threads: that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ring/stores/server_store.h"

namespace kvferry::convergence {

/// Returns the key in a line of the dump, or nothing for any other line.
std::optional<std::string> key_of_dump_line(std::string_view line);

class MemcachedDump {
 public:
  /// `context` must outlive the object.
  explicit MemcachedDump(const StoreContext& context);

  /// Passes the next page of keys to `done`, after this call has returned. An empty `cursor` starts
  /// a new walk at `endpoint`, and any other continues the current one.
  void scan(const backend::Endpoint& endpoint, const std::string& cursor,
            Store::Done<ScanPage> done);
  /// Ends the walk. An outstanding scan() fails within this call.
  void abort();

 private:
  enum class Phase : std::uint8_t { None, Reading, Complete };

  void on_line(std::string_view line);
  void on_failure(const base::Error& /*error*/) { refuse(connection_->refusal()); }
  /// Ends the walk because of `line`, which is empty if the connection has failed.
  void refuse(std::string_view line);
  void give_up();
  void deliver();

  const StoreContext& context_;
  std::unique_ptr<backend::CommandConnection> connection_;
  net::Task task_;
  net::Timer timer_;
  Phase phase_ = Phase::None;
  std::vector<std::string> keys_;
  Store::Done<ScanPage> done_;
  std::vector<Store::Done<ScanPage>> superseded_;  // Of walks that the engine abandoned.
  bool has_warned_ = false;
};

}  // namespace kvferry::convergence
