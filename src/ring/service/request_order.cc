#include "ring/service/request_order.h"

#include <utility>

#include "core/base/check.h"
#include "core/call/relay.h"
#include "core/protocol/memcache/effect.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/effect.h"

namespace kvferry::convergence {
namespace {

template <typename Visit>
void visit_held(const request::HeldRequest& request, Visit visit) {
  if (request.is_redis()) {
    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): it is not a transaction
    visit(*request.redis().request);
  } else {
    visit(request.memcache());
  }
}

}  // namespace

/// Sends a request in a child call, to learn when it ends.
class RequestOrder::Relayed final : public call::Relay {
 public:
  explicit Relayed(RequestOrder& order) : order_(order) {}

  call::Call& begin(call::Call& parent) {
    parent_ = &parent;
    ++order_.relayed_;
    child_ = &order_.calls_.acquire_child(parent, *this);
    child_->command = parent.command;
    child_->reply_kind = parent.reply_kind;
    child_->redis_command = parent.redis_command;
    child_->is_wide = parent.is_wide;
    return *child_;
  }

  call::Flow on_reply(call::Call& child, const call::ReplyPart& part) override {
    call::Call& call = *parent_;
    call.answerer = child.answerer;
    call.is_half_done = child.is_half_done;
    if (!part.is_last) {
      call.source = child.source == nullptr ? nullptr : this;
      return call.sink->on_reply(call, part);
    }
    RequestOrder& order = order_;
    order.calls_.release(child);
    --order.relayed_;
    order.relays_.put_back(*this);
    order.finish(call, part);
    return call::Flow::Continue;
  }
  void on_blocked(call::Call& /*child*/) override { parent_->sink->on_blocked(*parent_); }

 private:
  RequestOrder& order_;
  call::Call* parent_ = nullptr;
};

RequestOrder::RequestOrder(call::CallPool& calls, RequestBatcher& batcher)
    : calls_(calls), batcher_(batcher) {
  batcher_.on_client_idle([this](call::ClientId id) { release_held(id); });
}

RequestOrder::~RequestOrder() {
  KVF_CHECK(is_idle());
}

void RequestOrder::open() {
  is_open_ = true;
  for (const call::ClientId id : std::exchange(behind_gate_, {})) {
    release_held(id);
  }
}

void RequestOrder::send(call::Call& call, const redis::Request& request,
                        const ring::LevelOverride& wanted) {
  send_or_hold(call, request, wanted);
}

void RequestOrder::send(call::Call& call, const memcache::Request& request,
                        const ring::LevelOverride& wanted) {
  send_or_hold(call, request, wanted);
}

template <typename Request>
void RequestOrder::send_or_hold(call::Call& call, const Request& request,
                                const ring::LevelOverride& wanted) {
  const call::ClientId id = call.origin.client;
  if (!client_of(id).is_holding()) {
    const ring::Way way = target_->classify(request, wanted);
    if (const std::optional<Mode> mode = admit(id, request, way.path)) {
      run(*mode, call, request, way);
      return;
    }
  }
  hold(std::make_unique<Held>(call, request, wanted));
}

void RequestOrder::run_batched(call::Call& call, std::size_t bytes, base::Callback<void()> add) {
  const call::ClientId id = call.origin.client;
  if (!client_of(id).is_holding() && may_run(id, Mode::Batch, batcher_.backlog_of(id))) {
    add();
  } else {
    hold(std::make_unique<Held>(call, bytes, std::move(add)));
  }
}

RequestOrder::Mode RequestOrder::mode_of(const redis::Request& request) {
  if (redis::is_always_read(request.command) || redis::effect_of(request) == base::Effect::Read) {
    return Mode::Read;
  }
  return request.command.has(redis::Trait::Publishes) ? Mode::Publish : Mode::Alone;
}

RequestOrder::Mode RequestOrder::mode_of(const memcache::Request& request) {
  return memcache::effect_of(request) == base::Effect::Read ? Mode::Read : Mode::Alone;
}

template <typename Request>
std::optional<RequestOrder::Mode> RequestOrder::admit(call::ClientId id, const Request& request,
                                                      ring::Path path) {
  const RequestBatcher::Backlog backlog = batcher_.backlog_of(id);
  Mode mode = Mode::Alone;
  if (path == ring::Path::Log || path == ring::Path::Engine) {
    mode = Mode::Batch;
  } else if (path == ring::Path::Nearest) {
    mode = RequestBatcher::is_leading(backlog) ? Mode::Batch : Mode::Read;
  } else if (path == ring::Path::Unversioned) {
    mode = Mode::Unversioned;
  } else if (path == ring::Path::Direct) {
    mode = mode_of(request);
  }
  return may_run(id, mode, backlog) ? std::optional(mode) : std::nullopt;
}

bool RequestOrder::may_run(call::ClientId id, Mode mode, RequestBatcher::Backlog backlog) {
  if (!is_open_ || backlog == RequestBatcher::Backlog::Stale) {
    return false;
  }
  // A counted read may itself be in a batch, if the nearest replica cannot serve it.
  if (const Client& client = client_of(id); client.running != 0) {
    return mode == client.mode && mode != Mode::Alone;
  }
  return mode == Mode::Batch || backlog == RequestBatcher::Backlog::None;
}

template <typename Request>
void RequestOrder::run(Mode mode, call::Call& call, const Request& request, const ring::Way& way) {
  if (mode == Mode::Batch) {
    target_->send_in_turn(call, request, way);
    return;
  }
  Client& client = client_of(call.origin.client);
  client.mode = mode;
  ++client.running;
  // A call can be intercepted only once, so one that a route has intercepted needs a child.
  if (mode == Mode::Read && call.outer_sink == nullptr) {
    call.outer_sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
    target_->send_in_turn(call, request, way);
  } else {
    target_->send_in_turn(relays_.take_or_make(*this).begin(call), request, way);
  }
}

void RequestOrder::hold(std::unique_ptr<Held> held) {
  const call::ClientId id = held->call.origin.client;
  Client& client = client_of(id);
  if (!is_open_ && client.held.empty()) {
    behind_gate_.push_back(id);
  }
  client.held.push_back(std::move(held));
  ++held_count_;
}

void RequestOrder::release_held(call::ClientId id) {
  if (held_count_ == 0) {
    return;
  }
  ring::Way way;
  std::optional<Mode> mode;
  client_of(id).held.release(
      [&](const Held& held) {
        if (held.add) {
          return may_run(id, Mode::Batch, batcher_.backlog_of(id));
        }
        visit_held(held.request, [&](const auto& request) {
          way = target_->classify(request, held.wanted);
          mode = admit(id, request, way.path);
        });
        return mode.has_value();
      },
      [&](std::unique_ptr<Held> held) {
        --held_count_;
        if (held->add) {
          held->add();
        } else if (mode) {
          visit_held(held->request,
                     [&](const auto& request) { run(*mode, held->call, request, way); });
        }
      });
}

call::Flow RequestOrder::on_reply(call::Call& call, const call::ReplyPart& part) {
  if (!part.is_last) {
    return call.outer_sink->on_reply(call, part);
  }
  call.sink = std::exchange(call.outer_sink, nullptr);
  return finish(call, part);
}

call::Flow RequestOrder::finish(call::Call& call, const call::ReplyPart& part) {
  const call::ClientId id = call.origin.client;
  Client& client = client_of(id);
  if (--client.running != 0 || client.is_idle()) {
    return call.sink->on_reply(call, part);
  }
  call.sink->on_reply(call, part);
  release_held(id);
  return call::Flow::Continue;
}

}  // namespace kvferry::convergence
