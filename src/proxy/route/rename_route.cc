#include "proxy/route/rename_route.h"

#include <utility>

#include "core/base/check.h"
#include "core/request/redis_answers.h"
#include "core/request/route_command.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kNoRenameLine =
    "SERVER_ERROR a rename route supports only Redis commands\r\n";
constexpr std::string_view kTooLargeError = "ERR kvferry: the request is too large to be renamed";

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
    pass(call, request::RedisAsk(request));
  }
  void execute(call::Call& call, const redis::Block& block) override {
    pass(call, request::RedisAsk(block));
  }
  void unblock(call::Call& asker, call::Unblocking how) override { pin_->unblock(asker, how); }

 private:
  ~RenamedPin() override {
    pin_.reset();  // It may answer a waiting call, whose sink may look at this pin.
  }

  void pass(call::Call& call, const request::RedisAsk& ask) {
    request::RouteCommand renamed;
    renamed.borrow(ask);
    if (!renamed.rename_keys(renaming_.from, renaming_.to)) {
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
    renamed.borrow(request::RedisAsk(request));
    renamed.rename_keys(renaming_.from, renaming_.to);
    return target_.explain(request_of(renamed));
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request,
                        call::PinUse use) override {
    request::RouteCommand renamed;
    renamed.borrow(request::RedisAsk(request));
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

RenameRoute::RenameRoute(const RouteSetup& setup, std::string from, std::string to)
    : NativeRoute(setup), renaming_{.from = std::move(from), .to = std::move(to)} {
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

void RenameRoute::serve(call::Call& call, const request::RedisAsk& ask) {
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

std::string_view RenameRoute::join(const redis::Request& request, call::BlockPlace& place) {
  request::RouteCommand renamed;
  renamed.borrow(request::RedisAsk(request));
  return renamed.rename_keys(renaming_.from, renaming_.to)
             ? NativeRoute::join(request_of(renamed), place)
             : kTooLargeError;
}

}  // namespace kvferry::route
