// KeyLayout: which server of a node's store holds a key.
//
// Unlike the pool's own placement, it does not depend on the health of the servers.
//
// Threads: immutable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "ring/stores/node_store.h"

namespace kvferry::convergence {

class KeyLayout {
 public:
  KeyLayout(const NodeStoreOptions& options, const StorePlace& place);

  /// Why the place cannot be a node's store, and what to do; otherwise "". There is no server then.
  const std::string& problem() const noexcept { return problem_; }
  std::size_t server_count() const noexcept { return server_count_; }
  /// Returns an index below server_count(). REQUIRES: problem() is empty.
  std::size_t server_of(std::string_view key) const;
  /// A hash of all that decides which keys server `index` holds. It is stored with the state.
  std::uint64_t fingerprint(std::size_t index) const noexcept;

  /// Whether both put every key into the same database of the server with the same index.
  bool is_same_as(const KeyLayout& other) const noexcept {
    return rules_ == other.rules_ && embedded_ == other.embedded_ && durable_ == other.durable_ &&
           problem_ == other.problem_;
  }

 private:
  bool is_redis_;
  const call::Target* embedded_;
  const durable::Database* durable_;
  std::string problem_;
  std::size_t server_count_ = 0;
  std::string rules_;
  std::shared_ptr<const placement::Placement> placement_;  // Only of several servers.
};

}  // namespace kvferry::convergence
