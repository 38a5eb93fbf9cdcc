// Side: the source or the target of a copy. It is one server, one kvferry listener, or all
// primaries of a Redis Cluster, and sends each command to the node that has its key.
//
// Errors:  A caller passes each reply that it cannot use to reject(), including the empty reply of
//          a failed connection. The side keeps its first failure, and sends nothing until
//          connect(). No text contains the password.
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cli/copy/batch.h"
#include "server/cli/copy/side_traits.h"
#include "server/cli/redis_connection.h"

namespace kvferry::cli {

enum class SideFailure : std::uint8_t {
  None,
  Temporary,  // A new connection may succeed, as after a restart or a failover.
  Permanent,
};

struct SideOptions {
  RedisUrl url{};
  RedisConnectionOptions connection{};
  bool is_source = false;
};

/// Whether `reply` is an error that the same command would get again.
bool is_permanent_error(std::string_view reply) noexcept;
bool is_unknown_command(std::string_view reply) noexcept;

class Side {
 public:
  explicit Side(SideOptions options) : options_(std::move(options)) {}

  /// Replaces all connections, forgets the failure, and finds out what the side is.
  void connect();
  /// Fails temporarily if a cluster has other primaries than at connect(). Returns whether slots
  /// have moved since the last call, so that a scan may have missed keys.
  bool have_slots_moved();

  const RedisUrl& url() const noexcept { return options_.url; }
  /// Counts the calls of connect().
  std::uint64_t generation() const noexcept { return generation_; }
  bool is_kvferry() const noexcept { return is_kvferry_; }
  /// Whether the side is a kvferry listener that serves a ring node's store without replication.
  bool bypasses_ring() const noexcept { return bypasses_ring_; }
  bool is_cluster_node() const noexcept { return is_cluster_node_; }
  bool is_source() const noexcept { return options_.is_source; }
  const SideTraits& traits() const noexcept { return traits_; }
  /// The memory that replies may take on its servers before one of them evicts keys.
  std::uint64_t free_bytes() const noexcept { return free_bytes_; }
  void set_free_bytes(std::uint64_t bytes) noexcept { free_bytes_ = bytes; }
  /// Lists the databases of a kvferry listener, whose INFO does not count all its keys.
  const std::vector<std::uint16_t>& databases() const noexcept { return databases_; }
  std::size_t node_count() const noexcept { return nodes_.size(); }
  std::string node_name(std::size_t node) const { return host_and_port(nodes_[node].url); }
  /// Whether the node is a primary of a cluster, but has no slot.
  bool is_spare(std::size_t node) const;
  /// Opens a further connection, which the caller owns.
  RedisConnection open_connection(std::size_t node) const;

  std::uint16_t database() const noexcept { return database_; }
  /// Returns false if the side has no such database, or has failed.
  bool try_select(std::uint16_t database);
  /// A missing database is a failure.
  void select(std::uint16_t database);

  std::string call(std::size_t node, std::initializer_list<std::string_view> words) {
    return call(node, std::span(words.begin(), words.size()));
  }
  std::string call(std::size_t node, std::span<const std::string_view> words);
  /// Sends the commands without waiting. Nothing else may be sent until finish().
  void start(CommandBatch& batch);
  void finish(CommandBatch& batch);
  void exchange(CommandBatch& batch) {
    start(batch);
    finish(batch);
  }

  void reject(std::string_view subject, std::string_view reply);
  /// Rejects the reply to a command for `key` in the selected database.
  void reject_key(std::string_view key, std::string_view reply);
  void fail(SideFailure failure, std::string cause);
  bool is_sound() const noexcept { return failure_ == SideFailure::None; }
  SideFailure failure() const noexcept { return failure_; }
  const std::string& error() const noexcept { return error_; }

 private:
  struct Address {
    RedisUrl url;
    std::string tls_name{};
  };
  struct Layout {
    std::vector<Address> nodes{};
    std::vector<std::uint16_t> owners{};  // The node of each slot. It is empty without a cluster.
  };

  std::string reach_any_node();
  Layout read_layout();
  void find_databases();
  void follow_redirects(CommandBatch& batch, std::size_t index);
  void receive(CommandBatch::Answer& answer);

  SideOptions options_;
  std::vector<Address> nodes_;
  std::vector<RedisConnection> connections_;  // One for each node, but several for kvferry.
  std::vector<std::uint16_t> owners_;
  std::vector<Address> known_nodes_;  // They stand in for the URL's node if that is down.
  std::vector<std::uint16_t> databases_;
  SideTraits traits_;
  std::uint64_t free_bytes_ = UINT64_MAX;
  std::uint64_t generation_ = 0;
  std::uint16_t database_ = 0;
  bool is_kvferry_ = false;
  bool bypasses_ring_ = false;
  bool is_cluster_node_ = false;
  bool has_moved_slot_ = false;
  bool awaits_replies_ = false;
  SideFailure failure_ = SideFailure::None;
  std::string error_;
};

}  // namespace kvferry::cli
