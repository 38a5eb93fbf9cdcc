#include "proxy/route/rename/rename_route.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/request/redis_answers.h"
#include "core/request/route_command.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kNoRenameLine =
    "SERVER_ERROR a rename route supports only Redis commands\r\n";
constexpr std::string_view kTooLargeError = "ERR kvferry: the request is too large to be renamed";
constexpr std::string_view kWholeDatabaseError =
    "ERR kvferry: this command would also reach the keys outside the route's prefix; use SCAN, and "
    "UNLINK to delete the keys";
constexpr std::string_view kBoundListingError =
    "ERR kvferry: behind a key prefix, KEYS and SCAN cannot run inside a transaction";

/// Returns the error for a request that must not reach the server as it is, or an empty text.
std::string_view refusal_of(const Renaming& renaming, const request::RedisCommandOrBlock& ask) {
  if (ask.is_block()) {
    // join() has seen only the commands that name a key or need a whole server.
    const bool has_random_key = std::ranges::any_of(ask.block->commands, [](const auto& queued) {
      return queued.command->id == redis::Id::Randomkey;
    });
    return has_random_key && renaming.confines() ? kWholeDatabaseError : std::string_view();
  }
  if (!ask.command().has(redis::Trait::AllKeys)) [[likely]] {
    return {};
  }
  if (RenamedListing::of(renaming, ask.command(), ask.request->args)) {
    return kBoundListingError;
  }
  return renaming.confines() ? kWholeDatabaseError : std::string_view();
}

/// Returns the request of `command`, which must not be a transaction.
const redis::Request& request_of(const request::RouteCommand& command) {
  const redis::Request* const request = command.ask().request;
  KVF_CHECK(request != nullptr);
  return *request;
}

/// A pin of the child, for a client that knows the keys by their old names.
class RenamedPin final : public call::RedisPin {
 public:
  RenamedPin(Renaming renaming, call::RedisPinPtr pin)
      : renaming_(std::move(renaming)), pin_(std::move(pin)) {}

  bool is_lost() const override { return pin_ == nullptr || pin_->is_lost(); }
  void send(call::Call& call, const redis::Request& request) override {
    pass(call, request::RedisCommandOrBlock(request));
  }
  void execute(call::Call& call, const redis::Block& block) override {
    pass(call, request::RedisCommandOrBlock(block));
  }
  void unblock(call::Call& asker, call::Unblocking how) override { pin_->unblock(asker, how); }

 private:
  ~RenamedPin() override {
    pin_.reset();  // It may answer a waiting call, whose sink may look at this pin.
  }

  void pass(call::Call& call, const request::RedisCommandOrBlock& ask) {
    request::RouteCommand renamed;
    renamed.borrow(ask);
    if (const std::string_view refusal = refusal_of(renaming_, ask); !refusal.empty()) {
      request::refuse_redis(call, refusal);
    } else if (!renamed.rename_keys(renaming_.from, renaming_.to)) {
      request::refuse_redis(call, kTooLargeError);
    } else if (const redis::Block* const block = renamed.ask().block) {
      pin_->execute(call, *block);
    } else {
      pin_->send(call, request_of(renamed));
    }
  }

  Renaming renaming_;
  call::RedisPinPtr pin_;
};

}  // namespace

/// Renames keys for explain() and pin(). It receives no requests, because the route sends those.
class RenameRoute::Child final : public call::Target {
 public:
  Child(const Renaming& renaming, call::Target& target) : renaming_(renaming), target_(target) {}

  call::Explanation explain(const redis::Request& request) override {
    request::RouteCommand renamed;
    renamed.borrow(request::RedisCommandOrBlock(request));
    renamed.rename_keys(renaming_.from, renaming_.to);
    return target_.explain(request_of(renamed));
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request,
                        call::PinUse use) override {
    request::RouteCommand renamed;
    renamed.borrow(request::RedisCommandOrBlock(request));
    if (!renamed.rename_keys(renaming_.from, renaming_.to)) {
      request::refuse_redis(call, kTooLargeError);
      return nullptr;
    }
    call::RedisPinPtr pin = target_.pin(call, request_of(renamed), use);
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the pointer owns it.
    return pin == nullptr ? nullptr : call::RedisPinPtr(new RenamedPin(renaming_, std::move(pin)));
  }
  call::SubscriptionHub* hub(std::string_view channel) override { return target_.hub(channel); }

 private:
  const Renaming& renaming_;
  call::Target& target_;
};

RenameRoute::RenameRoute(const RouteSetup& setup, Renaming renaming)
    : WaitingRoute(setup), renaming_(std::move(renaming)) {
  if (const RouteChild& child = children().front(); child.serves_redis()) {
    child_ = std::make_unique<Child>(renaming_, *child.target);
  }
}

RenameRoute::~RenameRoute() = default;

call::Target* RenameRoute::next_target(const redis::Command& /*command*/,
                                       std::string_view /*key*/) {
  return child_.get();
}

void RenameRoute::locate(const SoughtKey& key, KeyLocations& locations) const {
  SoughtKey renamed = key;
  if (key.name.starts_with(renaming_.from)) {
    renamed.name = located_key_.assign(renaming_.to).append(key.name.substr(renaming_.from.size()));
  }
  locations.add(children().front(), renamed);
}

void RenameRoute::send(call::Call& call, const memcache::Request& request) {
  refuse(call, request, kNoRenameLine);
}

void RenameRoute::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  if (!ask.is_block() && RenamedListing::of(renaming_, ask.command(), ask.request->args))
      [[unlikely]] {
    WaitingRoute::serve(call, ask);
    return;
  }
  if (const std::string_view refusal = refusal_of(renaming_, ask); !refusal.empty()) [[unlikely]] {
    request::refuse_redis(call, refusal);
    return;
  }
  std::unique_ptr<request::RouteCommand> renamed = std::exchange(spare_, nullptr);
  if (renamed == nullptr) {
    renamed = std::make_unique<request::RouteCommand>();
  }
  renamed->borrow(ask);
  if (renamed->rename_keys(renaming_.from, renaming_.to)) {
    // The parent's shared request still has the old key names, so later routes must not use it.
    call.shared_request = nullptr;
    pass(call, renamed->ask(), children().front());
  } else {
    request::refuse_redis(call, kTooLargeError);
  }
  renamed->reset();
  spare_ = std::move(renamed);
}

void RenameRoute::start(RouteRun& run) {
  const request::RouteCommand& command = *run.request().redis();
  const auto listing = RenamedListing::of(renaming_, command.command(), command.words());
  request::RouteRequest& renamed = run.side_request();
  renamed.borrow(command.ask());
  if (!listing || !listing->rename_pattern(*renamed.redis())) {
    run.answer_failure(call::not_sent(call::FailureKind::Rejected));
    return;
  }
  run.context().enqueue(0, renamed);
  if (run.context().wait_for(0, std::nullopt)) {
    on_wait_over(run);
  }
}

void RenameRoute::on_wait_over(RouteRun& run) {
  const request::RouteCommand& command = *run.request().redis();
  const auto listing = RenamedListing::of(renaming_, command.command(), command.words());
  const request::RouteReply& reply = run.context().reply(0);
  if (std::string text; listing && listing->append_reply(reply.bytes(), text)) {
    run.answer_text(text, reply.wire_code());
  } else {
    run.answer_with(0);
  }
}

std::string_view RenameRoute::join(const redis::Request& request, call::BlockPlace& place) {
  if (const auto refusal = refusal_of(renaming_, request::RedisCommandOrBlock(request));
      !refusal.empty()) {
    return refusal;
  }
  request::RouteCommand renamed;
  renamed.borrow(request::RedisCommandOrBlock(request));
  return renamed.rename_keys(renaming_.from, renaming_.to)
             ? NativeRoute::join(request_of(renamed), place)
             : kTooLargeError;
}

}  // namespace kvferry::route
