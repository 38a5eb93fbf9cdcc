// LastRefusal: the latest error with which a server has refused a request because of its own state,
// such as OOM or READONLY. Such a server passes its health checks, so only its replies show this.
//
// Threads: One worker calls note(), and any thread may call get().
#pragma once

#include <optional>
#include <string_view>

#include "core/base/clock.h"
#include "core/base/counter.h"

namespace kvferry::backend {

class LastRefusal {
 public:
  struct Refusal {
    /// The first word of Redis's error. memcached's "out of memory" also has the code OOM.
    std::string_view code;
    base::SteadyTime at;
  };

  /// Records the error reply `error`, unless the request itself is at fault, as with WRONGTYPE.
  void note(std::string_view error, base::SteadyTime now) noexcept;
  /// Returns nothing if the server has never refused a request.
  std::optional<Refusal> get() const noexcept;

 private:
  base::Counter word_;  // It holds the time and the code, so that a reader gets a matching pair.
};

}  // namespace kvferry::backend
