#include "proxy/pool/redis/resp3_upgrader.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/reply_shapes.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using redis::ReplyLifter;
using redis::Request;

namespace {

using Answer = backend::Backend::VersionAnswer;

}  // namespace

namespace {

/// Whether every shard has accepted the RESP version. One server suffices for its shard, because
/// the read policy may leave the others unused.
bool has_version_everywhere(const Resp3Upgrader::Kept& kept, const Request& request) {
  const auto is_sure = [&](const backend::Backend& lane) {
    return lane.version_answer() == Answer::Yes;
  };
  const auto is_replica_sure = [&](std::uint32_t index) {
    return is_sure(kept.list()[index]->replica_lane(request.version, request.database));
  };
  const std::vector<SnapshotShard>& shards = kept.snapshot().shards;
  for (std::size_t i = 0; i < kept.primaries().size(); ++i) {
    if (!is_sure(kept.list()[i]->lane(request.version, request.database)) &&
        (shards.empty() || std::ranges::none_of(shards[i].replicas, is_replica_sure))) {
      return false;
    }
  }
  return true;
}

}  // namespace

Resp3Upgrader::Resp3Upgrader(const PoolContext& context, const Answerers& answerers, Call& parent,
                             ReplyLifter lifter)
    : context_(context), answerers_(answerers), parent_(parent), lifter_(std::move(lifter)) {}

Call& Resp3Upgrader::wrap(const PoolContext& context, const Answerers& answerers, Call& call,
                          const Request& request) {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until the last part
  auto* const lift = new Resp3Upgrader(context, answerers, call,
                                       ReplyLifter(redis::shape_of(request.command, request.args)));
  return lift->start();
}

Call& Resp3Upgrader::over(const PoolContext& context, const Kept& kept, Call& call,
                          const Request& request) {
  if (request.version == resp::Version::Two || has_version_everywhere(kept, request)) {
    return call;
  }
  return wrap(context, {.kept = &kept, .database = request.database}, call, request);
}

Call& Resp3Upgrader::over(const PoolContext& context, const backend::Backend& lane, Call& call,
                          const redis::Block& block) {
  if (block.version == resp::Version::Two || lane.version_answer() == Answer::Yes) [[likely]] {
    return call;
  }
  std::vector<const redis::ReplyShape*> shapes;
  redis::for_each_request(block, [&](const Request& request) {
    shapes.push_back(&redis::shape_of(request.command, request.args));
    return true;
  });
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until the last part
  auto* const lift =
      new Resp3Upgrader(context, Answerers{.lane = &lane}, call, ReplyLifter(std::move(shapes)));
  return lift->start();
}

void Resp3Upgrader::start_upload(const PoolContext& context, backend::Backend& lane, Call& call,
                                 const Request& request) {
  Call& lifted = over(context, lane, call, request);
  if (&lifted == &call) [[likely]] {
    lane.start_upload(call, request.bytes);
    return;
  }
  auto& lift = static_cast<Resp3Upgrader&>(*lifted.sink);
  bool is_gone = false;
  lift.is_gone_ = &is_gone;
  lifted.body_source = &lift;
  call.body_sink = &lift;
  lane.start_upload(lifted, request.bytes);
  if (!is_gone) {  // It was not refused at once.
    call.body_waits = lifted.body_waits;
    lift.is_gone_ = nullptr;
  }
}

Call& Resp3Upgrader::start() {
  Call& call = context_.calls.acquire_child(parent_, *this);
  child_ = &call;
  call.command = parent_.command;
  call.redis_command = parent_.redis_command;
  parent_.source = this;
  return call;
}

bool Resp3Upgrader::is_needed() const {
  if (answerers_.lane != nullptr) {
    return answerers_.lane->version_answer() == Answer::No;
  }
  if (answerers_.kept == nullptr) {
    return true;
  }
  return std::ranges::any_of(answerers_.kept->list(), [this](const auto& backend) {
    return backend->lane(resp::Version::Three, answerers_.database).version_answer() == Answer::No;
  });
}

Flow Resp3Upgrader::on_reply(Call& call, const ReplyPart& part) {
  Call& parent = parent_;
  ReplyPart passed = part;
  if (part.is_first) {
    is_lifting_ = is_needed();
  }
  std::string text;
  if (is_lifting_) {
    text = std::exchange(text_, std::string());
    text.clear();
    lifter_.lift(part.bytes, text);
    passed.bytes = text;
    if (text.empty() && !part.is_last) {
      return Flow::Continue;  // The part holds only the start of a line.
    }
  }
  passed.is_first = !std::exchange(has_passed_, true);
  if (part.is_last) {
    context_.calls.release(call);
    parent.body_sink = nullptr;
    if (is_gone_ != nullptr) {
      *is_gone_ = true;
    }
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see over()
    return parent.sink->on_reply(parent, passed);
  }
  const Flow flow = parent.sink->on_reply(parent, passed);
  text_ = std::move(text);  // Keep the buffer for the next part.
  return flow;
}

void Resp3Upgrader::on_blocked(Call& /*call*/) {
  parent_.sink->on_blocked(parent_);
}

Flow Resp3Upgrader::on_body(Call& call, std::string_view bytes, bool is_last) {
  if (is_last) {
    call.body_sink = nullptr;
  }
  return child_->body_sink->on_body(*child_, bytes, is_last);
}

void Resp3Upgrader::on_body_lost(Call& /*call*/) {
  child_->body_sink->on_body_lost(*child_);
}

void Resp3Upgrader::resume_body(Call& /*call*/) {
  parent_.body_waits = false;
  parent_.body_source->resume_body(parent_);
}

void Resp3Upgrader::discard_body(Call& /*call*/) {
  parent_.body_source->discard_body(parent_);
}

}  // namespace kvferry::pool
