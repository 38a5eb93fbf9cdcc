// SpreadCheck warns of pools whose keys would be spread badly over their servers.
// It warns if a server gets no keys (W10), if shares are over 20 % off the weights (W11), or if the
// hash function does not suit the distribution (W16).
//
// Threads: one reader, one thread.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "config/problem.h"
#include "config/reader.h"
#include "config/syntax/yaml_tree.h"
#include "proxy/backend/options.h"

namespace kvferry::config {

class SpreadCheck {
 public:
  /// Reports W10, W11 or W16 at `where`. Building a ketama ring is slow, so pools that have the
  /// same ring share one result.
  void check(const backend::PoolOptions& pool, const Node& where, Reader& reader);

  std::size_t rings_built() const noexcept { return rings_built_; }

 private:
  struct Finding {
    Severity severity = Severity::Warning;
    std::string_view code{};  // Empty if the ring is fine.
    std::string message{};
    std::string_view hint{};
  };

  Finding examine_ring(const backend::PoolOptions& pool);

  std::map<std::string, Finding> findings_;  // By everything that decides the points of the ring.
  std::size_t rings_built_ = 0;
};

}  // namespace kvferry::config
