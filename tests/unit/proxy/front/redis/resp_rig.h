// A service whose clients speak the Redis protocol, and a target for their requests that answers
// when the test says so.
#pragma once

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/redis_logins.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/later_reply.h"
#include "proxy/front/redis/redis_host.h"
#include "tests/unit/proxy/front/redis/held_hub.h"
#include "tests/unit/proxy/front/session_rig.h"

namespace kvferry::front {

class HeldRedisTarget final : public call::Target, public call::ReplySource, public call::BodySink {
 public:
  /// Memcached requests, which a listener for both protocols may receive, go to `memcache`.
  explicit HeldRedisTarget(call::Target* memcache = nullptr) : memcache_(memcache) {}
  void send(call::Call& call, const memcache::Request& request) override {
    ASSERT_NE(memcache_, nullptr);
    memcache_->send(call, request);
  }

  struct Held {
    call::Call* call = nullptr;
    std::string bytes;
    std::string command;
    std::uint32_t database = 0;
    resp::Version version = resp::Version::Two;
    std::string body{};
    bool is_whole = false;
    bool is_lost = false;
    int discards = 0;
    int pin = -1;  // Which pin it was sent to.
  };

  /// A pin that says what the test wants, and hands on what it is sent.
  class Pin final : public call::RedisPin {
   public:
    Pin(HeldRedisTarget& target, int number, call::PinUse use)
        : target_(target), number_(number), use_(use) {}
    bool is_lost() const override { return is_gone; }
    void send(call::Call& call, const redis::Request& request) override {
      EXPECT_FALSE(is_released);
      target_.take(call, request, number_);
    }
    void execute(call::Call& call, const redis::Block& block) override {
      EXPECT_FALSE(is_released);
      target_.execute(call, block);
      target_.held.back().pin = number_;
    }
    void unblock(call::Call& asker, call::Unblocking how) override {
      unblocked_with = how == call::Unblocking::Error ? "error" : "timeout";
      call::answer(asker, ":1\r\n", memcache::ReplyCode::Number);
    }
    void release() override {
      EXPECT_FALSE(is_released);
      is_released = true;
      for (std::size_t i = 0; use_ == call::PinUse::Waiting && i < target_.held.size(); ++i) {
        if (target_.held[i].pin == number_ && target_.held[i].call != nullptr) {
          target_.reply(i, "-ERR given up\r\n");
        }
      }
    }

    bool is_gone = false;
    bool is_released = false;
    std::string unblocked_with;

   private:
    HeldRedisTarget& target_;
    int number_;
    call::PinUse use_;
  };

  call::RedisPinPtr pin(call::Call& call, const redis::Request& /*request*/,
                        call::PinUse use) override {
    if (!pin_refusal.empty()) {
      call::answer(call, pin_refusal, memcache::ReplyCode::ServerError);
      return nullptr;
    }
    return call::RedisPinPtr(&pins.emplace_back(*this, static_cast<int>(pins.size()), use));
  }

  void send(call::Call& call, const redis::Request& request) override { take(call, request, -1); }
  void take(call::Call& call, const redis::Request& request, int pin) {
    held.push_back({.call = &call,
                    .bytes = std::string(request.bytes),
                    .command = std::string(request.command.name),
                    .database = request.database,
                    .version = request.version,
                    .pin = pin});
    call.source = this;
    if (!request.is_complete()) {
      call.body_sink = this;
    }
    if (!instant_reply.empty()) {
      reply(held.size() - 1, instant_reply);
    }
  }
  void execute(call::Call& call, const redis::Block& block) override {
    held.push_back({.call = &call,
                    .bytes = std::string(block.bytes),
                    .command = "block of " + std::to_string(block.commands.size()),
                    .database = block.database,
                    .version = block.version});
    call.source = this;
  }

  std::string_view join(const redis::Request& request, call::BlockPlace& /*place*/) override {
    return request.args.back() == unfit ? kUnfitError : std::string_view();
  }
  static constexpr std::string_view kUnfitError = "CROSSSLOT elsewhere";
  call::SubscriptionHub* hub(std::string_view channel) override {
    return channel.starts_with("other") ? &other_messages : has_hub ? &messages : nullptr;
  }

  void reply(std::size_t index, std::string_view bytes) {
    call::Call& call = *held.at(index).call;
    held.at(index).call = nullptr;
    call.body_sink = nullptr;
    call::answer(call, bytes, call::redis_reply_code(bytes[0], bytes[1]));
  }
  void finish() {
    for (std::size_t i = 0; i < held.size(); ++i) {
      if (held[i].call != nullptr) {
        reply(i, "+LATE\r\n");
      }
    }
  }

  void resume(call::Call& /*call*/) override { ++resumes; }
  void discard(call::Call& call) override { ++find(call).discards; }
  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override {
    Held& one = find(call);
    EXPECT_FALSE(one.is_whole);
    one.body += bytes;
    one.is_whole = is_last;
    if (is_last) {
      call.body_sink = nullptr;
    }
    return call::Flow::Continue;
  }
  void on_body_lost(call::Call& call) override {
    Held& one = find(call);
    one.is_lost = true;
    reply(static_cast<std::size_t>(&one - held.data()), "-ERR lost\r\n");
  }

  HeldHub messages;
  HeldHub other_messages;  // Of channels that begin with "other".
  bool has_hub = true;
  std::vector<Held> held;
  int resumes = 0;  // Of paused replies.
  std::string instant_reply;
  std::string unfit = "unfit";  // Requests that end in this join no transaction.
  std::deque<Pin> pins;
  std::string pin_refusal;  // When set: nobody gets one.

 private:
  Held& find(const call::Call& call) {
    for (Held& one : held) {
      if (one.call == &call) {
        return one;
      }
    }
    ADD_FAILURE() << "asked about a call that is not outstanding";
    return held.front();
  }

  call::Target* memcache_;
};

/// Knows little of a process, and keeps what it was told to do.
class FakeRedisHost final : public RedisHost {
 public:
  void info(const RespOptions& /*asker*/, const Reach& /*reach*/, Args names,
            std::string& out) override {
    out += "# " + (names.empty() ? std::string("all") : std::string(names[0])) + "\r\n";
  }
  Settings settings(const RespOptions& /*asker*/) override { return known; }
  std::string change_settings(const RespOptions& /*asker*/, const Settings& wanted) override {
    changes = wanted;
    return refusal;
  }
  void reset_statistics() override { ++resets; }
  std::vector<CommandLatency> latencies() override { return times; }
  void operate(Args args, resp::Version /*version*/,
               const std::shared_ptr<LaterReply>& reply) override {
    operated.emplace_back(args.front());
    if (args.front() != "lanes") {  // That one is forgotten.
      reply->answer("+DONE\r\n");
    }
  }
  void ask_backend(const RespOptions& /*asker*/, const Reach& /*reach*/, std::string_view label,
                   call::Call& call, const redis::Request& request) override {
    asked = std::string(label) + " " + std::string(request.bytes);
    call::answer(call, "+ASKED\r\n", memcache::ReplyCode::Ok);
  }
  std::uint16_t key_slot(std::string_view key) override {
    return static_cast<std::uint16_t>(key.size());
  }
  call::RedisLogins* logins(const RespOptions& /*asker*/) override { return judges; }
  call::Target* slow_lane(const RespOptions& /*asker*/) override { return slow; }
  bool count_keys(const RespOptions& /*asker*/,
                  std::function<void(std::string_view lines)> done) override {
    done("db0:keys=7,expires=0,avg_ttl=0\r\n");
    return true;
  }

  Settings known{{"maxclients", "100"}, {"maxmemory", "0"}, {"save", ""}};
  Settings changes;
  std::string refusal;
  int resets = 0;
  std::vector<CommandLatency> times;
  std::vector<std::string> operated;
  std::string asked;
  call::RedisLogins* judges = nullptr;
  call::Target* slow = nullptr;
};

class RespRig : public SessionRig {
 protected:
  RespRig() {
    options_.resp.is_served = true;
    options_.resp.is_only = true;
    options_.serves_text = options_.serves_binary = false;
    renew();
  }
  ~RespRig() override {
    redis_.finish();
    service_->close_all();
    redis_.finish();
    rig_.run_turns(4);  // Sessions go before the hub does.
  }

  /// A new service with options_; no client may be there.
  void renew() {
    listener_.reset();
    service_ = std::make_unique<Service>(ServiceContext{.loop = *rig_.loop,
                                                        .calls = calls_,
                                                        .sessions = sessions_,
                                                        .budget = rig_.budget,
                                                        .commands = commands_,
                                                        .watch = &hub_,
                                                        .clients = &registry_,
                                                        .users = &users_,
                                                        .console = &console_,
                                                        .redis_host = &host_},
                                         options_, redis_, process_limit_, limit_);
    listener_ = rig_.loop->listen(test::LoopRig::loopback(), {}, *service_).value();
  }
  void configure() { service_->configure(options_, redis_); }
  bool wait_for_redis(std::size_t count) {
    return run_until([&] { return redis_.held.size() >= count; });
  }

  /// Rules for a user, which is made when there is none of this name.
  void set_user(std::string_view name, const std::vector<std::string>& rules) {
    std::string bad_rule;
    EXPECT_EQ(users_.change(name, rules, bad_rule), acl::RuleError::None) << bad_rule;
  }

  ClientRegistry registry_;
  acl::UserRegistry users_;
  watch::Hub hub_{&base::WallTime::clock::now};
  Console console_;
  FakeRedisHost host_;
  HeldRedisTarget redis_{&target_};
};

/// A request as clients write it.
inline std::string request(std::initializer_list<std::string_view> args) {
  std::string bytes = "*" + std::to_string(args.size()) + "\r\n";
  for (const std::string_view argument : args) {
    bytes.append("$")
        .append(std::to_string(argument.size()))
        .append("\r\n")
        .append(argument)
        .append("\r\n");
  }
  return bytes;
}

}  // namespace kvferry::front
