// PoolDump answers `lru_crawler metadump` and `mgdump` with the lists of all servers of a pool.
//
// It reads one server after another, each on a connection of its own, so a slow client delays no
// other request. The reply ends with the closing line only if every list was complete, and
// otherwise with an error. Servers that are ejected serve no keys, and are left out.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/delegate.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/protocol/memcache/request.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

class PoolDump final : private net::StreamHandler, private call::ReplySource {
 public:
  /// The receiver must destroy the dump. It runs just before the last part of the reply.
  using Finished = base::Delegate<void(PoolDump&)>;

  /// Whether `request` is one of these two commands, which the constructor requires.
  static bool is_for(const memcache::Request& request);

  /// Copies what it needs of `request`. `loop` must outlive the dump, and `call` must live until
  /// its last reply part.
  PoolDump(net::Loop& loop, std::shared_ptr<const PoolSnapshot> snapshot, call::Call& call,
           const memcache::Request& request, Finished finished);
  /// Dumps the server at `index`, or all without one, by the hash table. A walk of the LRU lists
  /// can miss an item that is used meanwhile.
  PoolDump(net::Loop& loop, std::shared_ptr<const PoolSnapshot> snapshot, call::Call& call,
           std::optional<std::size_t> index, Finished finished);
  PoolDump(const PoolDump&) = delete;
  PoolDump& operator=(const PoolDump&) = delete;
  virtual ~PoolDump() = default;

  /// It may finish at once.
  void start();
  /// Fails the call, because the process is ending.
  void shut();

 private:
  bool is_ejected(const backend::BackendHealth& health) const;
  bool is_listed(std::size_t server) const;
  /// Asks the first listed server from `server_` on, or finishes if there is none.
  void ask_next_server();
  void send_request();
  /// Handles the whole lines in `input_`, until the sink pauses.
  void take_lines();
  /// Returns false if the sink has paused.
  bool pass_items();
  void await_server();
  void fail(call::FailureKind kind, std::string_view reason);
  void finish(const std::string& line, call::Failure failure);

  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_silence();
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

  net::Loop& loop_;
  std::shared_ptr<const PoolSnapshot> snapshot_;
  call::Call& call_;
  Finished finished_;
  std::string request_;
  std::string_view closing_line_;
  std::optional<std::size_t> only_server_;
  std::size_t server_ = 0;
  net::StreamPtr stream_;
  std::string input_;
  net::Timer silence_timer_;
  net::Timer retry_timer_;
  bool has_begun_ = false;  // The sink has received a part.
};

}  // namespace kvferry::pool
