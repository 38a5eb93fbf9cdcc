#include "proxy/route/batches/batched_get.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/base/line_end.h"
#include "core/base/number_text.h"
#include "core/call/wide_get.h"
#include "core/protocol/memcache/token_walker.h"
#include "proxy/fanout/split_get.h"
#include "proxy/route/batches/batch_items.h"
#include "proxy/route/keys/key_rewrite.h"
#include "proxy/route/native_route.h"

namespace kvferry::route {

using call::Call;
using memcache::ReplyCode;
using memcache::Request;

namespace {

constexpr std::string_view kItemWord = "VALUE ";

/// Returns the pool that gets `key` unchanged, or the first route on its way that has more to do.
const RouteChild& stop_of(const RouteChild& start, memcache::Command command,
                          std::string_view key) {
  const RouteChild* child = &start;
  while (child->is_route) {
    const RouteChild* const next =
        static_cast<const NativeRoute*>(child->target)->select(command, key);
    if (next == nullptr) {
      break;
    }
    child = next;
  }
  return *child;
}

}  // namespace

/// One batch of a route. It owns itself until the batch's reply. If keys are left then, it belongs
/// to a SplitGet, as the target of the single keys.
class BatchedGet final : public call::Target, private call::ReplySink {
 public:
  BatchedGet(NativeRoute& route, BatchRule& rule, Call& call, const Request& request)
      : route_(route),
        rule_(rule),
        call_(call),
        client_(call.origin.client),
        command_(request.command) {
    route_.host().hold();
    line_.append(memcache::command_name(command_)).append(" ").append(request.keys);
    line_.append(base::kLineEnd);
    keys_.reserve(request.key_count);
    asked_ = read_batch(command_, line_, keys_);
  }
  BatchedGet(const BatchedGet&) = delete;
  BatchedGet& operator=(const BatchedGet&) = delete;
  ~BatchedGet() override {
    route_.host().on_dropped(kept_bytes_);
    hold_.reset();
    route_.host().let_go();
  }

  /// Returns false, and sends nothing, if the route's child cannot take the keys as one request.
  static bool start(std::unique_ptr<BatchedGet> batch) {
    const std::optional<Request> request = batch->compose();
    if (!request) {
      return false;
    }
    const RouteSetup& setup = batch->route_.setup();
    if (setup.order != nullptr) {
      // A later read could see an older value than this one's second read.
      const bool reads_again = batch->rule_.asks_for_misses || batch->rule_.own_flags != 0;
      batch->hold_ =
          setup.order->hold(batch->client_, reads_again ? Followers::None : Followers::Alike);
    }
    BatchedGet& self = *batch;
    Call& call = setup.calls.acquire_child(self.call_, self);
    call.origin.started = setup.loop.now();
    call.origin.is_routed = true;
    call.command = request->command;
    call.reply_kind = memcache::reply_kind_of(request->command);
    self.self_ = std::move(batch);
    if (send_batch(self.rule_.child, call, *request)) {
      return true;
    }
    setup.calls.release(call);
    batch = std::move(self.self_);
    return false;
  }

  using call::Target::send;
  /// A SplitGet sends the keys in their order.
  void send(Call& call, const Request& request) override {
    const std::size_t index = next_key_++;
    if (!is_settled(index)) {
      // The reply may end the SplitGet only after this call, so this object outlives it.
      ClientOrder::resume(hold_, client_, [&] { route_.send(call, request); });
      return;
    }
    text_.clear();
    append_item(index);
    const ReplyCode code = text_.empty() ? ReplyCode::End : ReplyCode::Value;
    call::answer(call, text_.append(memcache::kEndLine), code);
  }

 private:
  /// Returns the request for the child, unless one of its keys is invalid.
  std::optional<Request> compose() {
    const auto is_valid = [](std::string_view key) {
      return !key.empty() && key.size() <= memcache::kKeyBytesMax;
    };
    if (!std::ranges::all_of(keys_, is_valid)) {
      return std::nullopt;
    }
    if (rule_.rewrite == nullptr) {
      return asked_;
    }
    renamed_line_.reserve(2 * line_.size());
    renamed_line_.append(memcache::command_name(command_));
    for (const std::string_view key : keys_) {
      rule_.rewrite->apply(key, text_);
      if (!is_valid(text_)) {
        return std::nullopt;
      }
      renamed_line_.append(" ").append(text_);
    }
    renamed_keys_.reserve(keys_.size());
    return read_batch(command_, renamed_line_.append(base::kLineEnd), renamed_keys_);
  }

  std::span<const std::string_view> sent_keys() const {
    return rule_.rewrite == nullptr ? keys_ : renamed_keys_;
  }

  call::Flow on_reply(Call& call, const call::ReplyPart& part) override {
    const bool is_whole = part.is_first && part.is_last;
    if (!is_whole || part.bytes.size() > kBatchReplyBytesMax) {
      keep(part.bytes);
    }
    if (part.is_last) {
      route_.calls().release(call);
      finish(part, is_whole && !is_dropped_ ? part.bytes : reply_);
    }
    return call::Flow::Continue;
  }

  void keep(std::string_view bytes) {
    if (reply_.size() + bytes.size() > kBatchReplyBytesMax) {
      is_dropped_ = true;
      std::string().swap(reply_);
      route_.host().on_dropped(std::exchange(kept_bytes_, 0));
    } else if (!is_dropped_) {
      reply_.append(bytes);
      kept_bytes_ += bytes.size();
      route_.host().on_kept(bytes.size());
    }
  }

  void finish(const call::ReplyPart& last, std::string_view reply) {
    std::unique_ptr<BatchedGet> self = std::move(self_);
    if (last.failure.kind == call::FailureKind::Timeout && !rule_.asks_for_misses) {
      const bool has_line = last.is_first && last.origin == call::ReplyOrigin::Answerer;
      call::fail(call_, has_line ? last.bytes : kBackendFailureLine, last.failure);
      return;
    }
    if (is_dropped_ || last.is_broken || last.failure || !find_items(sent_keys(), reply, items_)) {
      items_.clear();
      rule_.gets_to_split = kGetsAfterFailedBatch;
    }
    if (std::ranges::all_of(std::views::iota(std::size_t{0}, keys_.size()),
                            [this](std::size_t index) { return is_settled(index); })) {
      text_.clear();
      text_.reserve(reply.size() + line_.size());
      for (std::size_t index = 0; index < keys_.size(); ++index) {
        append_item(index);
      }
      const ReplyCode code = text_.empty() ? ReplyCode::End : ReplyCode::Value;
      call::answer(call_, text_.append(memcache::kEndLine), code);
      return;
    }
    // The SplitGet can be paused, and the items must outlast that.
    if (!items_.empty() && reply.data() != reply_.data()) {
      keep(reply);
      find_items(sent_keys(), reply_, items_);
    }
    fanout::SplitGet::start(route_.calls(), call_, asked_, std::move(self));
  }

  /// Returns what follows the key in the item of key `index`.
  std::string_view rest_of_item(std::size_t index) const {
    return items_[index].substr(kItemWord.size() + sent_keys()[index].size());
  }

  bool is_settled(std::size_t index) const {
    if (items_.empty() || items_[index].empty()) {
      return !items_.empty() && !rule_.asks_for_misses;
    }
    return rule_.own_flags == 0 ||
           (base::leading_number<std::uint32_t>(memcache::token_at(rest_of_item(index), 0)) &
            rule_.own_flags) == 0;
  }

  void append_item(std::size_t index) {
    if (items_[index].empty()) {
      return;
    }
    if (rule_.asks_for_misses) {
      route_.host().count(RouteEvent::Hit);
    }
    if (rule_.rewrite == nullptr) {
      text_.append(items_[index]);
    } else {
      text_.append(kItemWord).append(keys_[index]).append(rest_of_item(index));
    }
  }

  NativeRoute& route_;
  BatchRule& rule_;
  Call& call_;
  call::ClientId client_;
  memcache::Command command_;
  std::unique_ptr<BatchedGet> self_;
  ClientOrder::Hold hold_;
  std::string line_;  // A copy of the client's request, which `asked_` and `keys_` view.
  Request asked_;
  std::vector<std::string_view> keys_;
  std::string renamed_line_;
  std::vector<std::string_view> renamed_keys_;
  std::string reply_;
  std::vector<std::string_view> items_;  // By key. It is empty if the batch has failed.
  std::string text_;                     // A buffer for one key or one answer.
  std::size_t kept_bytes_ = 0;
  std::size_t next_key_ = 0;
  bool is_dropped_ = false;
};

bool send_batch(const RouteChild& start, Call& call, const Request& request) {
  memcache::KeyWalker keys(request.keys);
  const RouteChild& stop = stop_of(start, request.command, keys.next());
  auto* const route = stop.is_route ? static_cast<NativeRoute*>(stop.target) : nullptr;
  BatchRule* const rule = route == nullptr ? nullptr : route->batch_rule(request.command);
  if (route != nullptr && (rule == nullptr || request.key_count > call::kGetWindowKeys)) {
    return false;
  }
  for (std::uint32_t i = 1; start.is_route && i < request.key_count; ++i) {
    if (stop_of(start, request.command, keys.next()).target != stop.target) {
      return false;
    }
  }
  if (route == nullptr) {
    stop.target->send(call, request);
    return true;
  }
  if (rule->gets_to_split != 0) {
    --rule->gets_to_split;
    return false;
  }
  return BatchedGet::start(std::make_unique<BatchedGet>(*route, *rule, call, request));
}

}  // namespace kvferry::route
