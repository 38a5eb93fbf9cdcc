// These routes decide at once and keep no state for a request: they forward the call itself or
// answer it.
//
// Source:    docs/reference/routelib.md.
// Threads:   They are used on one worker.
#pragma once

#include <charconv>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "proxy/route/native_route.h"
#include "proxy/route/route_spec.h"
#include "proxy/route/token_bucket.h"

namespace kvferry::route {

/// Forwards to its only child.
class DirectRoute final : public NativeRoute {
 public:
  using NativeRoute::NativeRoute;
  const RouteChild* select(memcache::Command /*command*/, std::string_view /*key*/) const override {
    return children().data();
  }
  const RouteChild* pick(const redis::Command& /*command*/, std::string_view /*key*/,
                         const RouteChild& /*self*/) const override {
    return children().data();
  }
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
};

/// Answers as if no item existed. It has no children.
class NullRoute final : public NativeRoute {
 public:
  using NativeRoute::NativeRoute;
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
};

/// Forwards each request to a randomly chosen child.
/// It needs at least one child.
class RandomRoute final : public NativeRoute {
 public:
  RandomRoute(const RouteSetup& setup, std::uint64_t seed)
      : NativeRoute(setup), state_(seed | 1U) {}
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  const RouteChild& draw();
  void hold(call::Call& call, bool may_write) const;

  std::uint64_t state_;
};

/// Forwards as many requests as a token bucket allows. It counts the others, and answers them with
/// an error. memcached's reads, and all its requests in an imitation, are answered as if no item
/// existed. With `fails_until_limit` it forwards only
/// the requests above the limit.
class RateLimitRoute final : public NativeRoute {
 public:
  /// The bucket belongs to this worker, or is shared by all workers.
  using Bucket = std::variant<TokenBucket, std::shared_ptr<SharedTokenBucket>>;

  RateLimitRoute(const RouteSetup& setup, Bucket bucket, bool fails_until_limit)
      : NativeRoute(setup), bucket_(std::move(bucket)), fails_until_limit_(fails_until_limit) {}
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  bool take_token();
  /// Returns whether a request may pass, and counts it if not.
  bool lets_pass();

  Bucket bucket_;
  bool fails_until_limit_;
};

/// Overrides or limits each TTL in a memcached request. In strict mode it overrides flag T of ms
/// and the exptime of set, add and cas, and refuses other commands. It refuses all Redis commands.
class TtlRoute final : public NativeRoute {
 public:
  /// `ttl` is in the form that a client would send.
  TtlRoute(const RouteSetup& setup, std::string ttl, TtlMode mode = TtlMode::Strict)
      : NativeRoute(setup), ttl_(std::move(ttl)), mode_(mode) {}
  const RouteChild* select(memcache::Command command, std::string_view key) const override;
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  request::EditError edit(memcache::Command command);
  request::EditError edit_flag(char letter, bool only_shortens);
  bool replaces(std::string_view exptime, bool only_shortens) const;

  std::string ttl_;
  TtlMode mode_;
  request::RouteRequest edited_;  // Used within send() only.
};

}  // namespace kvferry::route
