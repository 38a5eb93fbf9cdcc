// Administration: runs memcached's administration commands, such as `shutdown` and `lru_crawler`.
//
// Commands that only tune memcached's slabs or its crawler are accepted and have no effect, because
// the store needs no such tuning.
//
// Source:  The administration commands follow memcached's protocol.txt.
// Threads: Any thread may call it, concurrently.
#pragma once

#include <functional>
#include <string>

#include "core/protocol/memcache/request.h"
#include "store/cache/store.h"
#include "store/local/store_clock.h"

namespace kvferry::stats {

class Administration {
 public:
  /// `store` and `clock` must outlive the Administration. The callbacks run within run(), on the
  /// caller's thread.
  struct Setup {
    store::Store* store = nullptr;
    local::StoreClock* clock = nullptr;
    bool allows_shutdown = false;
    bool has_test_hooks = false;
    std::function<void()> end;             // Asks the server to drain.
    std::function<void()> on_clock_moved;  // Makes the workers read the clock again.
    /// Reloads the certificates for new connections. Returns the error text, or nothing.
    std::function<std::string()> refresh_certificates{};
  };
  explicit Administration(Setup setup) : setup_(std::move(setup)) {}

  /// Appends the reply to `request`. Returns false if it is not an administration command. A
  /// successful `shutdown` has no reply.
  bool run(const memcache::Request& request, std::string& out);

 private:
  bool lru_crawler(std::string_view text, std::string& out);
  void lru(std::string_view text, std::string& out);
  void slabs(std::string_view text, std::string& out);
  void set_memory_limit(std::string_view text, std::string& out) const;
  bool tune_flash(std::string_view text, std::string& out) const;
  void shut_down(std::string_view text, std::string& out) const;
  void refresh_certificates(std::string& out) const;
  bool move_clock(std::string_view text, std::string& out) const;

  Setup setup_;
};

}  // namespace kvferry::stats
