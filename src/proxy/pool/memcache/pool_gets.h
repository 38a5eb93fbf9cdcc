// PoolGets splits a multi-key get into one request per backend of a pool. For gat and gats, a
// backend may receive several requests, because memcached limits the length of those lines.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "core/protocol/memcache/request.h"
#include "proxy/fanout/multigets.h"
#include "proxy/placement/placement.h"

namespace kvferry::backend {
class Backend;
}

namespace kvferry::pool {

class Gutter;

class PoolGets final : public fanout::MultiGets {
 public:
  /// `gutter`, if it has a target, receives the keys without a backend. It must outlive this
  /// object.
  PoolGets(net::Loop& loop, call::CallPool& calls, base::MemoryBudget& budget, Gutter& gutter)
      : fanout::MultiGets(loop, calls, budget), gutter_(gutter) {}

  /// Whether `request` has to go through start().
  static bool is_for(const memcache::Request& request) {
    return request.key_count > 1 || is_too_long(request);
  }
  /// Splits `request` over `backends` by `placement`, and answers `parent`. If one backend has all
  /// keys and the line is short enough, the request is forwarded unchanged. Returns false, and does
  /// nothing, if no server is live.
  /// `request` must satisfy is_for().
  bool start(call::Call& parent, const memcache::Request& request,
             const placement::Placement& placement,
             const std::vector<std::unique_ptr<backend::Backend>>& backends,
             backend::OnPartial on_partial, std::uint64_t& random_state);

 private:
  bool place_keys(const memcache::Request& request, const placement::Placement& placement,
                  std::uint32_t gutter_place, std::uint64_t& random_state);
  static bool is_too_long(const memcache::Request& request) {
    return request.line.size() > fanout::kTouchLineBytesMax && request.key_count != 0 &&
           memcache::is_retrieval(request.command) && !fanout::may_line_be_long(request.command);
  }
  /// Replaces each key's backend index with a part number. The keys of one part, with their leading
  /// spaces, take at most `keys_bytes_max` bytes.
  void number_parts(std::size_t backend_count, std::size_t keys_bytes_max);
  void send(call::Call& parent, const memcache::Request& request,
            const std::vector<std::unique_ptr<backend::Backend>>& backends,
            backend::OnPartial on_partial);
  static void send_part(const fanout::MultiGet& multiget, std::uint16_t index,
                        backend::Backend& backend, std::string_view head);
  void send_to_gutter(const fanout::MultiGet& multiget, std::uint16_t index, std::string_view head);

  Gutter& gutter_;
  // Scratch space of start(), kept to avoid allocations.
  struct OpenPart {
    std::uint32_t number = placement::kNoServer;  // kNoServer outside of number_parts().
    std::size_t keys_bytes = 0;
  };
  std::vector<OpenPart> open_parts_;  // The latest part of each backend.
  std::vector<std::uint32_t> backend_of_part_;
};

}  // namespace kvferry::pool
