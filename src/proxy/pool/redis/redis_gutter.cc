#include "proxy/pool/redis/redis_gutter.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using redis::Request;

namespace {

/// Takes the place of a write's sink until the gutter has answered, and sees to it that its keys
/// end. Owns itself until the last of its own requests is answered.
class ShortLife final : public call::ReplySink {
 public:
  struct Way {
    call::Target& target;
    base::Millis ttl;
    resp::Version version;
    std::uint32_t database;
  };

  ShortLife(const PoolContext& context, const Way& way, Call& call, std::vector<std::string> keys)
      : context_(context),
        way_(way),
        keys_(std::move(keys)),
        origin_(call.origin),
        write_(&call),
        sink_(std::exchange(call.sink, this)) {}

  Flow on_reply(Call& call, const ReplyPart& part) override {
    if (&call != write_) {
      take_own(call, part);
      return Flow::Continue;
    }
    call::ReplySink& sink = *sink_;
    if (!part.is_last) {
      return sink.on_reply(call, part);
    }
    call.sink = &sink;
    write_ = nullptr;
    left_ = 1;
    // First, since a store that answers at once says its next words where it has said these.
    const Flow flow = sink.on_reply(call, part);
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      shorten(i, true);
    }
    leave_if_over();
    return flow;
  }
  void prefetch(const Call& call) const override {
    if (&call == write_) {
      sink_->prefetch(call);
    }
  }
  void on_blocked(Call& call) override {
    if (&call == write_) {
      sink_->on_blocked(call);
    }
  }

 private:
  static constexpr std::uint32_t kPlain = 1U << 31U;

  /// Servers before 7.0 know no LT: there a write gives its keys new time.
  void shorten(std::size_t index, bool is_conditional) {
    const redis::Command& pexpire = redis::command(redis::Id::Pexpire);
    const std::string time = std::to_string(way_.ttl.count());
    const std::array<std::string_view, 4> all = {"PEXPIRE", keys_[index], time, "LT"};
    const std::span<const std::string_view> words(all.data(),
                                                  all.size() - (is_conditional ? 0U : 1U));
    std::string bytes;
    resp::append_request(words, bytes);
    Call& call = context_.calls.acquire_child(origin_, *this);
    call.origin.started = context_.loop.now();
    call.redis_command = pexpire.id;
    call.owner_index = static_cast<std::uint32_t>(index) | (is_conditional ? 0 : kPlain);
    ++left_;
    way_.target.send(call, Request{.command = pexpire,
                                   .args = words,
                                   .arg_count = static_cast<std::uint32_t>(words.size()),
                                   .bytes = bytes,
                                   .version = way_.version,
                                   .database = way_.database});
  }

  void take_own(Call& call, const ReplyPart& part) {
    if (!part.is_last) {
      return;
    }
    const std::uint32_t index = call.owner_index;
    context_.calls.release(call);
    if (!part.failure && part.bytes.starts_with("-ERR") && (index & kPlain) == 0) {
      shorten(index, false);
    }
    leave_if_over();
  }

  void leave_if_over() {
    if (--left_ == 0) {
      delete this;  // NOLINT(cppcoreguidelines-owning-memory): see RedisGutter::send()
    }
  }

  PoolContext context_;
  Way way_;
  std::vector<std::string> keys_;
  call::Origin origin_;  // Of the write.
  Call* write_;          // Null once it is answered.
  call::ReplySink* sink_;
  std::size_t left_ = 0;  // Requests of its own that are not answered; one more while sending.
};

void append_keys(const Request& request, std::vector<std::string>& keys) {
  redis::KeyPlaces places;
  redis::find_keys(request.command, request.args, request.arg_count, places);
  for (const redis::KeyPlace& place : places.all()) {
    keys.emplace_back(request.args[place.index]);
  }
}

}  // namespace

void RedisGutter::send(Call& call, const Request& request) {
  std::vector<std::string> keys;
  if (redis::changes_data(request)) {
    append_keys(request, keys);
  }
  if (!keys.empty()) {
    const ShortLife::Way way{
        .target = *target_, .ttl = ttl_, .version = request.version, .database = request.database};
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until all is answered
    new ShortLife(context_, way, call, std::move(keys));
  }
  target_->send(call, request);
}

void RedisGutter::execute(Call& call, const redis::Block& block) {
  std::vector<std::string> keys;
  redis::for_each_request(block, [&](const Request& request) {
    if (redis::changes_data(request)) {
      append_keys(request, keys);
    }
    return true;
  });
  if (!keys.empty()) {
    const ShortLife::Way way{
        .target = *target_, .ttl = ttl_, .version = block.version, .database = block.database};
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until all is answered
    new ShortLife(context_, way, call, std::move(keys));
  }
  target_->execute(call, block);
}

}  // namespace kvferry::pool
