// Routes that pick one of their children by what the request says.
//
// Source: docs/configuration.md, "Routes". Threads: one worker.
#pragma once

#include <array>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "request/redis_answers.h"
#include "route/command_choice.h"
#include "route/native_route.h"

namespace kvferry::route {

/// What a request gets that no child is for.
inline constexpr std::string_view kNoRouteLine = "SERVER_ERROR no route for this request\r\n";

/// A route that only picks.
class SelectingRoute : public NativeRoute {
 public:
  using NativeRoute::NativeRoute;
  const RouteChild* select(memcache::Command command, std::string_view key) const override = 0;
  const RouteChild* pick(const redis::Command& command, std::string_view key,
                         const RouteChild& self) const override = 0;

  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisAsk& ask) final;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) final;
  call::Target* next_target(const redis::Command& command, std::string_view key) final;
};

/// By the beginning of the key; the longest one that fits wins.
class PrefixRoute final : public SelectingRoute {
 public:
  /// Child i is for keys that begin with `prefixes[i]`; a further child is for all others.
  PrefixRoute(const RouteSetup& setup, const std::vector<std::string>& prefixes);

  const RouteChild* select(memcache::Command /*command*/, std::string_view key) const override {
    return find(key);
  }
  const RouteChild* pick(const redis::Command& /*command*/, std::string_view key,
                         const RouteChild& /*self*/) const override {
    return find(key);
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
  std::vector<std::size_t> sizes_;  // Of the prefixes, each once, longest first.
  const RouteChild* fallback_ = nullptr;
};

/// By the command.
class CommandRoute final : public SelectingRoute {
 public:
  /// Child i is for `commands[i]`; a further child is for all others.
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

/// By the command of Redis: its name, else the last of its categories that has a child.
class RedisCommandRoute final : public SelectingRoute {
 public:
  /// Child i is for `words[i]`: a name ("client|list" too) or a category ("@read"); a further child
  /// is for all other commands. See CommandChoice.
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
  std::vector<const RouteChild*> by_command_;  // Of the built-in table.
};

/// Reads go to the first child, everything else to the second one. What may change an item is no
/// read (KeyEffect), and so is what the tables do not know, and a transaction.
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

/// Answers with a line of its own; has no children.
class ErrorRoute final : public NativeRoute {
 public:
  /// `text` without a line end.
  ErrorRoute(const RouteSetup& setup, std::string_view text)
      : NativeRoute(setup), line_(std::string("SERVER_ERROR ").append(text).append("\r\n")) {
    request::append_error_reply(text, redis_line_);
  }
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override {
    answer_line(call, request, line_, memcache::ReplyCode::ServerError);
  }

 private:
  void serve(call::Call& call, const request::RedisAsk& /*ask*/) override {
    call::fail(call, redis_line_, call::not_sent(call::FailureKind::Rejected));
  }

  std::string line_;
  std::string redis_line_;
};

}  // namespace kvferry::route
