#include "core/call/reply_callbacks.h"

#include <memory>
#include <utility>

namespace kvferry::call {
namespace {

/// The call owns this object through its `sink`.
class ReplyCollector final : public ReplySink {
 public:
  ReplyCollector(CallPool& calls, base::Callback<void(WholeReply&&)> done)
      : calls_(calls), done_(std::move(done)) {}

  Flow on_reply(Call& call, const ReplyPart& part) override {
    if (!part.is_last) {
      calls_.budget().charge(part.bytes.size());
      bytes_ += part.bytes;
      return Flow::Continue;
    }
    const std::unique_ptr<ReplyCollector> self(this);
    calls_.budget().release(bytes_.size());
    if (part.is_broken) {
      bytes_.clear();
    }
    bytes_ += part.bytes;
    calls_.release(call);
    done_({.bytes = std::move(bytes_),
           .code = part.code,
           .failure = part.failure,
           .is_broken = part.is_broken});
    return Flow::Continue;
  }

 private:
  CallPool& calls_;
  base::Callback<void(WholeReply&&)> done_;
  std::string bytes_;
};

/// The call owns this object through its `sink`.
class ReplyWatcher final : public ReplySink {
 public:
  ReplyWatcher(ReplySink& sink, base::Callback<void(const ReplyPart&)> before,
               base::Callback<void()> after)
      : sink_(sink), before_(std::move(before)), after_(std::move(after)) {}

  Flow on_reply(Call& call, const ReplyPart& part) override {
    if (before_) {
      before_(part);
    }
    if (!part.is_last) {
      return sink_.on_reply(call, part);
    }
    const std::unique_ptr<ReplyWatcher> self(this);
    call.sink = &sink_;
    const Flow flow = sink_.on_reply(call, part);
    if (after_) {
      after_();
    }
    return flow;
  }
  void prefetch(const Call& call) const override { sink_.prefetch(call); }
  void on_blocked(Call& call) override { sink_.on_blocked(call); }

 private:
  ReplySink& sink_;
  base::Callback<void(const ReplyPart&)> before_;
  base::Callback<void()> after_;
};

}  // namespace

Call& collect_reply(CallPool& calls, const Origin& origin,
                    base::Callback<void(WholeReply&&)> done) {
  return calls.acquire_child(origin,
                             *std::make_unique<ReplyCollector>(calls, std::move(done)).release());
}

void watch_reply(Call& call, base::Callback<void(const ReplyPart&)> before,
                 base::Callback<void()> after) {
  call.sink =
      std::make_unique<ReplyWatcher>(*call.sink, std::move(before), std::move(after)).release();
}

}  // namespace kvferry::call
