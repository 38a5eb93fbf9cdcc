// Gutter sends the keys of a memcached server that is down to another pool or to the embedded store
// (`on_down: pool`). It caps their expiry at gutter_ttl.
//
// Units: exptimes are whole seconds, so gutter_ttl is rounded up. An absolute exptime is usually
// far in the future, so it is always capped.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::pool {

class Gutter {
 public:
  /// Sets the gutter, or null for none. `target` must outlive this object, or be replaced first.
  void lead_to(call::Target* target, base::Millis ttl) {
    target_ = target;
    seconds_ = std::chrono::ceil<base::Seconds>(ttl).count();
  }
  bool is_there() const { return target_ != nullptr; }
  call::Target* target() const { return target_; }

  /// Passes `request` to the gutter, which answers `call`. Both functions require is_there().
  void send(call::Call& call, const memcache::Request& request);
  /// Sends the request line of a multi-key get.
  /// `line` must be a valid request, including its line end.
  void send_line(call::Call& call, std::string_view line);

 private:
  void append_capped(std::string_view exptime);
  /// Writes `request` with a capped exptime to text_. Returns false if it needs no change.
  bool shorten(const memcache::Request& request);
  bool shorten_meta(const memcache::Request& request);

  call::Target* target_ = nullptr;
  std::int64_t seconds_ = 0;
  std::string text_;
};

}  // namespace kvferry::pool
