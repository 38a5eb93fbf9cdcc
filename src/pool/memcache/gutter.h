// Gutter: where the keys of a pool of memcached servers go whose server is down (on_down: pool):
// another pool, or the embedded store, in which items live no longer than gutter_ttl.
//
// Units:     exptimes are whole seconds there, so gutter_ttl is rounded up. An exptime that is an
//            instant is far away more often than not, and counts as such.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "call/call.h"
#include "call/target.h"
#include "protocol/memcache/request.h"

namespace kvferry::pool {

class Gutter {
 public:
  /// Null: there is none. It outlives this, or is replaced.
  void lead_to(call::Target* target, base::Millis ttl) {
    target_ = target;
    seconds_ = std::chrono::ceil<base::Seconds>(ttl).count();
  }
  bool is_there() const { return target_ != nullptr; }

  void send(call::Call& call, const memcache::Request& request);
  /// Sends a get of several keys, as its line.
  void send_line(call::Call& call, std::string_view line);

 private:
  void append_capped(std::string_view exptime);
  /// Writes `request` with a shorter exptime to text_. False: it has none that is too long.
  bool shorten(const memcache::Request& request);
  bool shorten_meta(const memcache::Request& request);

  call::Target* target_ = nullptr;
  std::int64_t seconds_ = 0;
  std::string text_;
};

}  // namespace kvferry::pool
