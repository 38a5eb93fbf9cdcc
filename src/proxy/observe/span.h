// Span: one timed step of a traced request, as a worker hands it to the control thread.
//
//   get (Request) ------------------------------------------------
//     parse ----
//               route --
//                       backend, peer or convergence -----
//                                                         reply --
//
// Threads: a plain value of fixed size that refers to nothing of its worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>

#include "core/base/clock.h"
#include "core/call/failure.h"
#include "proxy/observe/traceparent.h"

namespace kvferry::observe {

enum class SpanKind : std::uint8_t {
  Request,      // From a client or a peer. It is the parent of the others.
  Parse,        // From the start of the event-loop iteration until the request is dispatched.
  Route,        // From then until the first call leaves the worker, or the reply begins.
  Store,        // In place of Route on a listener of the embedded store.
  Backend,      // From queueing a call until its reply begins.
  Peer,         // The same for a ring peer.
  Convergence,  // The same for the convergence engine.
  Reply,        // From the start of the reply until the session has taken all of it.
};

/// The name of a pool, backend or peer. A longer one is cut.
class Label {
 public:
  static constexpr std::size_t kBytesMax = 63;

  Label() = default;
  explicit Label(std::string_view text) noexcept
      : size_(static_cast<std::uint8_t>(text.copy(bytes_.data(), kBytesMax))) {}

  std::string_view text() const noexcept { return {bytes_.data(), size_}; }

 private:
  std::array<char, kBytesMax> bytes_{};
  std::uint8_t size_ = 0;
};

struct Span {
  SpanContext context{};
  std::uint64_t parent = 0;  // 0: the span is the root of its trace.
  base::SteadyTime start{};
  base::SteadyTime end{};
  SpanKind kind = SpanKind::Request;
  bool is_redis = false;  // Set for a Request only.
  bool is_error = false;
  call::FailureKind failure = call::FailureKind::None;  // None: any error is a reply of a server.
  std::string_view command{};  // Set for a Request only, from a command table that never dies.
  Label label{};
};
static_assert(std::is_trivially_copyable_v<Span> && sizeof(Span) <= 136);

}  // namespace kvferry::observe
