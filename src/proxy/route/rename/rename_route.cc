#include "proxy/route/rename/rename_route.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/request/redis_answers.h"
#include "core/request/route_command.h"
#include "proxy/route/rename/channel_names.h"
#include "proxy/route/rename/renamed_hub.h"
#include "proxy/route/rename/renamed_listing.h"
#include "proxy/route/rename/reply_renamer.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kNoRenameLine =
    "SERVER_ERROR a rename route supports only Redis commands\r\n";
constexpr std::string_view kTooLargeError = "ERR kvferry: the request is too large to be renamed";
constexpr std::string_view kSeparateCommandsAdvice = "read the keys with separate commands";

std::string rename_refusal(const redis::Command& command, std::string_view reason,
                           std::string_view advice) {
  return std::string("ERR kvferry: the rename route refuses '")
      .append(command.name)
      .append("', because ")
      .append(reason)
      .append("; ")
      .append(advice);
}

/// Returns why the keys that SORT forms from `pattern` cannot be renamed, or an empty text.
std::string_view key_pattern_flaw(const Renaming& renaming, std::string_view pattern) {
  const std::string_view start = pattern.substr(0, pattern.find('*'));
  if (start.starts_with(renaming.from)) {
    const bool is_plain =
        renaming.to.find_first_of(std::string_view("*\0", 2)) == std::string::npos &&
        renaming.to.find("->") == std::string::npos;
    return is_plain ? "" : "the route's prefix has a special meaning in a BY or GET pattern";
  }
  if (renaming.from.starts_with(start)) {
    return "a BY or GET pattern can name keys both with and without the route's prefix";
  }
  return renaming.covers_all_keys ? "a BY or GET pattern names keys outside the route's prefix"
                                  : "";
}

/// Returns the error for a command that must not be forwarded with new names, or an empty text.
/// RenameRoute::serve() takes a listing aside first, so one that arrives here is in a transaction.
std::string refusal_of(const Renaming& renaming, const redis::Request& request) {
  const redis::Command& command = request.command;
  if (RenamedListing::of(renaming, command, request.args)) {
    return rename_refusal(command, "it is inside a transaction", "send it outside MULTI");
  }
  // The route's row refuses these too, but a pin does not refer to the route.
  if (command.has(redis::Trait::AllKeys) && renaming.confines()) {
    return rename_refusal(command, "it would reach the keys outside the route's prefix too",
                          "use SCAN, and UNLINK to delete the keys");
  }
  if (command.id == redis::Id::PubsubNumpat && renaming.confines()) {
    return rename_refusal(command, "it would count the patterns outside the route's prefix too",
                          "ask the server itself");
  }
  if (command.key_rule == redis::KeyRule::Sort && renaming.changes_names()) {
    for (const std::size_t at : find_key_patterns(request.args)) {
      if (const auto flaw = key_pattern_flaw(renaming, request.args[at]); !flaw.empty()) {
        return rename_refusal(command, flaw, kSeparateCommandsAdvice);
      }
    }
  }
  return {};
}

/// Puts `ask` with the server's names into `renamed`, and arranges for the reply to `call` to have
/// the client's. Returns false if it has refused the call instead.
bool rename_call(const Renaming& renaming, call::Call& call,
                 const request::RedisCommandOrBlock& ask, RenamedRequest& renamed) {
  std::optional<ReplyRenamer> replies;
  if (ask.is_block() || reply_names_keys(ask.command())) {
    replies.emplace(ask.is_block());
  }
  std::string refusal;
  const auto accept = [&](const redis::Request& request) {
    refusal = refusal_of(renaming, request);
    if (replies) {
      replies->expect(renaming, request);
    }
    return refusal.empty();
  };
  // Of a transaction, join() has seen only the commands that name a key or need a whole server.
  const bool is_accepted =
      ask.is_block() ? redis::for_each_request(*ask.block, accept) : accept(*ask.request);
  if (!is_accepted || !renamed.rename(renaming, ask)) [[unlikely]] {
    request::answer_redis_error(
        call, refusal_line(ask, is_accepted ? kTooLargeError : std::string_view(refusal)));
    return false;
  }
  if (replies) {
    rename_reply(call, std::move(*replies));
  }
  return true;
}

/// A pin of the child, for a client that knows the keys by their old names. A listener with routes
/// buffers each transaction, so its commands arrive together at execute().
class RenamedPin final : public call::RedisPin {
 public:
  RenamedPin(Renaming renaming, call::RedisPinPtr pin)
      : renaming_(std::move(renaming)), pin_(std::move(pin)) {}

  bool is_lost() const override { return pin_ == nullptr || pin_->is_lost(); }
  void send(call::Call& call, const redis::Request& request) override {
    RenamedRequest renamed;
    if (rename_call(renaming_, call, request::RedisCommandOrBlock(request), renamed)) {
      pin_->send(call, renamed.request());
    }
  }
  void execute(call::Call& call, const redis::Block& block) override {
    RenamedRequest renamed;
    if (rename_call(renaming_, call, request::RedisCommandOrBlock(block), renamed)) {
      const redis::Block* const own = renamed.ask().block;
      KVF_CHECK(own != nullptr);
      pin_->execute(call, *own);
    }
  }
  void unblock(call::Call& asker, call::Unblocking how) override { pin_->unblock(asker, how); }

 private:
  ~RenamedPin() override {
    pin_.reset();  // It may answer a waiting call, whose sink may look at this pin.
  }

  Renaming renaming_;
  call::RedisPinPtr pin_;
};

}  // namespace

/// Renames for explain(), pin() and hub(). It receives no requests, because the route sends those.
class RenameRoute::Child final : public call::Target {
 public:
  Child(const Renaming& renaming, call::Target& target) : renaming_(renaming), target_(target) {}

  call::Explanation explain(const redis::Request& request) override {
    RenamedRequest renamed;
    renamed.rename(renaming_, request::RedisCommandOrBlock(request));
    call::Explanation told = target_.explain(renamed.request());
    if (told.error.empty() && !RenamedListing::of(renaming_, request.command, request.args)) {
      told.error = refusal_of(renaming_, request);
    }
    return told;
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request,
                        call::PinUse use) override {
    RenamedRequest renamed;
    if (!renamed.rename(renaming_, request::RedisCommandOrBlock(request))) {
      request::refuse_redis(call, kTooLargeError);
      return nullptr;
    }
    call::RedisPinPtr pin = target_.pin(call, renamed.request(), use);
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the pointer owns it.
    return pin == nullptr ? nullptr : call::RedisPinPtr(new RenamedPin(renaming_, std::move(pin)));
  }
  call::SubscriptionHub* hub(std::string_view channel) override {
    // The start of a pattern such as __key*__:* must still lead to a ring's hub for notifications.
    std::string name(channel);
    if (!channel.starts_with("__key") || name_place_of(channel).is_notification()) {
      channel_to_server(renaming_, channel, name);
    }
    call::SubscriptionHub* const inner = target_.hub(name);
    if (inner == nullptr || !renaming_.changes_names()) {
      return inner;
    }
    const auto known =
        std::ranges::find_if(hubs_, [&](const auto& hub) { return hub->wraps(*inner); });
    return known != hubs_.end() ? known->get()
                                : hubs_.emplace_back(RenamedHub::of(*inner, renaming_)).get();
  }

 private:
  const Renaming& renaming_;
  call::Target& target_;
  std::vector<std::shared_ptr<RenamedHub>> hubs_;  // One for each hub below the route.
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
  renaming_.to_server(key.name, 0, located_key_);
  renamed.name = located_key_;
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
  std::unique_ptr<RenamedRequest> renamed = std::exchange(spare_, nullptr);
  if (renamed == nullptr) {
    renamed = std::make_unique<RenamedRequest>();
  }
  if (rename_call(renaming_, call, ask, *renamed)) {
    // The parent's shared request still has the old key names, so later routes must not use it.
    call.shared_request = nullptr;
    pass(call, renamed->ask(), children().front());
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
  join_refusal_ = refusal_of(renaming_, request);
  if (!join_refusal_.empty()) {
    return join_refusal_;
  }
  RenamedRequest renamed;
  return renamed.rename(renaming_, request::RedisCommandOrBlock(request))
             ? NativeRoute::join(renamed.request(), place)
             : kTooLargeError;
}

}  // namespace kvferry::route
