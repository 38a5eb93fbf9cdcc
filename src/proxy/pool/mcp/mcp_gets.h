// McpGets runs multi-key gets over script backends. The keys may belong to different pools, and
// each backend receives all its keys at once, in one of the forms of fanout::GetForm.
//
//   begin() -> add() for each key -> send(), or abandon()
//
// If a key's backend fails, the reply has an error line for that key, as if it were requested
// alone.
//
// Source: docs/reference/routelib.md, "Gets of several keys".
// Lifetime: the object must outlive the calls that it accepts.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/memcache/request.h"
#include "proxy/fanout/multigets.h"
#include "proxy/pool/mcp/mcp_pool.h"

namespace kvferry::pool {

/// Receives the memory use and the completion of multi-key gets.
class McpGetEvents {
 public:
  /// Reports that a get of `key_count` keys is about to send its last reply part.
  virtual void on_get_over(std::uint32_t key_count) = 0;
  /// These report that `bytes` of replies were buffered, or released.
  virtual void on_kept(std::size_t bytes) = 0;
  virtual void on_dropped(std::size_t bytes) = 0;

 protected:
  ~McpGetEvents() = default;
};

class McpGets final : public fanout::MultiGets {
 public:
  /// All arguments must outlive this object.
  McpGets(net::Loop& loop, call::CallPool& calls, base::MemoryBudget& budget, McpGetEvents& events)
      : fanout::MultiGets(loop, calls, budget), events_(events) {}

  /// Starts to collect the keys of `request`. The previous get must have been sent or abandoned.
  void begin(const memcache::Request& request);
  /// `key` must point into the request's line, and must not be too long. Returns false if the key
  /// cannot be fetched this way, and the caller must then call abandon().
  bool add(std::string_view key, McpPool& pool);
  /// Forgets the added keys, without sending anything or answering the client.
  void abandon();
  /// Sends the added keys, which must be those of `request`, and answers `parent`.
  void send(call::Call& parent, const memcache::Request& request, fanout::GetForm form);

 private:
  void on_over(std::uint32_t key_count) override { events_.on_get_over(key_count); }
  void on_kept(std::size_t bytes) override { events_.on_kept(bytes); }
  void on_dropped(std::size_t bytes) override { events_.on_dropped(bytes); }
  void forget_servers();
  void send_part(const fanout::MultiGet& multiget, std::uint16_t index, std::string_view head,
                 fanout::GetForm form);

  McpGetEvents& events_;
  // Scratch space from begin() to send(), kept to avoid allocations.
  std::vector<McpServer*> servers_;  // The server of each part.
  std::string bytes_;                // The request of one part.
};

}  // namespace kvferry::pool
