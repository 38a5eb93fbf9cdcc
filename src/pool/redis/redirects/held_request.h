// HeldRequest: a copy of a request or transaction that the pool has not routed yet.
//
// Lifetime:  from the pool's send() or execute() until dispatch() or fail().
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "call/call.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::pool {

/// Routes requests by the current snapshot, without holding them.
class Dispatcher {
 public:
  virtual void dispatch(call::Call& call, const redis::Request& request) = 0;
  virtual void dispatch(call::Call& call, const redis::Block& block) = 0;

 protected:
  ~Dispatcher() = default;
};

class HeldRequest final : private call::BodySink {
 public:
  HeldRequest(call::Call& call, const redis::Request& request, base::SteadyTime now);
  HeldRequest(call::Call& call, const redis::Block& block, base::SteadyTime now);
  HeldRequest(const HeldRequest&) = delete;
  HeldRequest& operator=(const HeldRequest&) = delete;

  /// Returns `use(request)` or `use(block)`.
  template <typename Use>
  auto visit(Use use) const {
    return command_ == nullptr ? use(block()) : use(request());
  }
  void dispatch(Dispatcher& dispatcher);
  void fail(std::string_view error, call::Failure failure);

  /// True if the sender of a streamed request has gone. The call is answered then.
  bool is_abandoned() const { return call_ == nullptr; }
  base::SteadyTime since() const { return since_; }
  std::size_t memory_bytes() const {
    return sizeof(*this) + bytes_.size() + args_.size() * sizeof(std::string_view);
  }

 private:
  redis::Request request() const;
  redis::Block block() const;
  bool is_streamed() const { return args_.size() != arg_count_; }

  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;

  call::Call* call_;
  const redis::Command* command_ = nullptr;  // Null for a transaction.
  std::string bytes_;                        // Those of the request, and then its arguments.
  std::size_t request_bytes_;
  std::vector<std::string_view> args_;
  std::vector<redis::QueuedCommand> commands_;
  std::uint32_t arg_count_ = 0;
  std::uint32_t database_;
  std::uint64_t client_id_;
  resp::Version version_;
  base::SteadyTime since_;
};

}  // namespace kvferry::pool
