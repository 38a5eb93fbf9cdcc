// These routes select one child by the key or the command of a request.
//
// Source:    docs/reference/configuration.md, "Routes".
// Threads:   They are used on one worker.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/request/redis_answers.h"
#include "proxy/placement/placement.h"
#include "proxy/route/command_choice.h"
#include "proxy/route/native_route.h"

namespace kvferry::route {

/// The reply to a request that matches no child.
inline constexpr std::string_view kNoRouteLine = "SERVER_ERROR no route for this request\r\n";

/// The base of routes that only select a child.
class SelectingRoute : public NativeRoute {
 public:
  using NativeRoute::NativeRoute;
  const RouteChild* select(memcache::Command command, std::string_view key) const override = 0;
  const RouteChild* pick(const redis::Command& command, std::string_view key,
                         const RouteChild& self) const override = 0;

  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) final;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) final;
  call::Target* next_target(const redis::Command& command, std::string_view key) final;
};

/// Selects by the longest matching key prefix.
class PrefixRoute final : public SelectingRoute {
 public:
  /// Child i gets the keys with `prefixes[i]`. An optional extra child gets all other keys.
  PrefixRoute(const RouteSetup& setup, const std::vector<std::string>& prefixes,
              bool skips_routing_prefix = false);

  const RouteChild* select(memcache::Command /*command*/, std::string_view key) const override {
    return find(key);
  }
  const RouteChild* pick(const redis::Command& /*command*/, std::string_view key,
                         const RouteChild& /*self*/) const override {
    return find(key);
  }
  void locate(const SoughtKey& key, KeyLocations& locations) const override {
    if (const RouteChild* const child = find(key.name)) {
      locations.add(*child, key);
    }
  }

 private:
  const RouteChild* find(std::string_view key) const;

  struct TextHash {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): the library's name.
    std::size_t operator()(std::string_view text) const {
      return std::hash<std::string_view>{}(text);
    }
  };

  std::unordered_map<std::string, const RouteChild*, TextHash, std::equal_to<>> by_prefix_;
  std::vector<std::size_t> sizes_;  // The distinct prefix lengths, longest first.
  const RouteChild* fallback_ = nullptr;
  bool skips_routing_prefix_;
};

/// Selects by the memcached command.
class CommandRoute final : public SelectingRoute {
 public:
  /// Child i gets `commands[i]`. An optional extra child gets all other commands.
  CommandRoute(const RouteSetup& setup, const std::vector<memcache::Command>& commands);

  const RouteChild* select(memcache::Command command, std::string_view /*key*/) const override {
    return by_command_[static_cast<std::size_t>(command)];
  }
  const RouteChild* pick(const redis::Command& /*command*/, std::string_view /*key*/,
                         const RouteChild& /*self*/) const override {
    return nullptr;
  }

 private:
  std::array<const RouteChild*, memcache::kCommandCount> by_command_{};
};

/// Selects by the name of the Redis command, or else by the last of its categories with a child.
class RedisCommandRoute final : public SelectingRoute {
 public:
  /// Child i gets `words[i]`, a name such as "client|list" or a category such as "@read" (see
  /// CommandChoice). An optional extra child gets all other commands.
  RedisCommandRoute(const RouteSetup& setup, const std::vector<std::string>& words);

  const RouteChild* select(memcache::Command /*command*/, std::string_view /*key*/) const override {
    return nullptr;
  }
  const RouteChild* pick(const redis::Command& command, std::string_view /*key*/,
                         const RouteChild& /*self*/) const override;

 private:
  const RouteChild* find(const redis::Command& command) const;

  CommandChoice choice_;
  const RouteChild* others_ = nullptr;
  std::vector<const RouteChild*> by_command_;  // Indexed by the id of a built-in command.
};

/// Sends reads to the first child. The second one gets transactions, unknown commands and every
/// command that may change an item (KeyEffect). It also gets memcached's reads of a CAS value,
/// unless the route is an imitation. The route must have two children.
class ReadWriteRoute final : public SelectingRoute {
 public:
  using SelectingRoute::SelectingRoute;

  const RouteChild* select(memcache::Command command, std::string_view key) const override;
  const RouteChild* pick(const redis::Command& command, std::string_view /*key*/,
                         const RouteChild& /*self*/) const override {
    return &children()[request::may_write(command) ? 1 : 0];
  }
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;
};

/// Answers every request with a fixed error. It has no children.
class ErrorRoute final : public NativeRoute {
 public:
  /// `text` has no line end.
  ErrorRoute(const RouteSetup& setup, std::string_view text)
      : NativeRoute(setup), line_(std::string("SERVER_ERROR ").append(text).append("\r\n")) {
    request::append_error_reply(text, redis_line_);
  }
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override {
    answer_line(call, request, line_, memcache::ReplyCode::ServerError);
  }

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& /*ask*/) override {
    call::fail(call, redis_line_, call::not_sent(call::FailureKind::Down));
  }

  std::string line_;
  std::string redis_line_;
};

/// Selects a child for a memcached key as a pool selects a server.
class HashRoute final : public SelectingRoute {
 public:
  /// `placement` comes from place_children().
  HashRoute(const RouteSetup& setup, std::shared_ptr<const placement::Placement> placement)
      : SelectingRoute(setup), placement_(std::move(placement)) {}

  const RouteChild* select(memcache::Command /*command*/, std::string_view key) const override {
    std::uint64_t unused_random_state = 0;
    return &children()[placement_->select(key, unused_random_state)];
  }
  const RouteChild* pick(const redis::Command& /*command*/, std::string_view /*key*/,
                         const RouteChild& /*self*/) const override {
    return nullptr;
  }
  void locate(const SoughtKey& key, KeyLocations& locations) const override {
    locations.add(*select(memcache::Command::Get, key.name), key);
  }

 private:
  std::shared_ptr<const placement::Placement> placement_;
};

}  // namespace kvferry::route
