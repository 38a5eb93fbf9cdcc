// StepRoute is the base of routes that serve a request in steps. Each step sends any number of
// sub-requests, and the next one starts when all of them are answered. Unlike a RouteRun, a StepRun
// can have many sub-requests at one child, and can go on after it has answered the client.
//
// A run holds its request (ClientOrder) until it finishes. Only reads may follow a read.
//
// One child is the route's owner. It runs the client's writes, and has its pins and channels.
//
// Lifetime: A run owns itself until it finishes. The route then keeps it for a later request.
// Threads:  They are used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

#include "core/net/timer.h"
#include "proxy/route/native_route.h"
#include "proxy/route/tiers/request_keys.h"

namespace kvferry::route {

class StepRoute;

class StepRun : public call::ReplySink {
 public:
  explicit StepRun(StepRoute& route);
  virtual ~StepRun() = default;

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) final;

 protected:
  /// Runs the next step. Returns false if the run has answered and has nothing in flight.
  virtual bool step() = 0;

  const request::RouteRequest& asked() const { return request_; }
  const RequestKeys& keys() const { return keys_; }
  call::ClientId client() const { return origin_.client; }
  bool is_pinned() const { return pin_ != nullptr; }
  const RouteSetup& setup() const;
  /// Each reply arrives in the slot that its request names, and replaces the one before.
  request::RouteReply& reply(std::size_t slot);

  /// Sends the client's request, on its pin if it has one.
  void forward(std::size_t child, std::size_t slot);
  /// Sends a memcached request. Both texts include their line ends.
  void send_line(std::size_t child, std::size_t slot, std::string_view line,
                 std::string_view value = {});
  void send_words(std::size_t child, std::size_t slot, request::RouteCommand::Words words);
  void send_words(std::size_t child, std::size_t slot,
                  std::initializer_list<std::string_view> words) {
    send_words(child, slot, request::RouteCommand::Words(words.begin(), words.size()));
  }
  /// The requests that the run sends carry this mark, unless it is null. At the start it is that of
  /// the run's own request.
  ClientOrder::LagMark& lag_mark() { return lag_mark_; }
  /// Lets the client's later requests go. The run must send nothing afterwards.
  void end_hold() { hold_.reset(); }
  /// Delays the next step.
  void sleep(base::Millis duration);

  bool is_answered() const { return call_ == nullptr; }
  void answer(std::string_view bytes, memcache::ReplyCode code, call::Failure failure = {});
  void answer_like(const request::RouteReply& source);
  /// Answers with `text` as an error of the client's protocol, followed by that of `cause`.
  void answer_error(std::string_view text, const request::RouteReply* cause, call::Failure failure);

 private:
  friend class StepRoute;

  call::Call& make_call(std::size_t slot, const request::RouteRequest& request);
  void send(std::size_t child, std::size_t slot, request::RouteRequest& request);
  void keep(std::size_t bytes);
  void on_awaited();

  StepRoute& route_;
  std::unique_ptr<StepRun> self_;
  call::Call* call_ = nullptr;
  call::Origin origin_;
  std::shared_ptr<call::RedisPin> pin_;
  request::RouteRequest request_;
  request::RouteRequest composed_;
  RequestKeys keys_;
  std::deque<request::RouteReply> replies_;
  ClientOrder::Hold hold_;
  ClientOrder::LagMark lag_mark_;
  std::size_t awaited_ = 0;  // The replies and timers before the next step.
  std::size_t kept_bytes_ = 0;
  net::Timer timer_;
};

class StepRoute : public NativeRoute {
 public:
  StepRoute(const RouteSetup& setup, std::size_t owner) : NativeRoute(setup), owner_(owner) {}

  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) final;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) final;
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) final;
  std::size_t owner() const { return owner_; }

 protected:
  virtual std::unique_ptr<StepRun> make_run() = 0;
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  /// Returns the error for a blocking command that the route cannot serve although its row allows
  /// it, or an empty text. The other blocking commands go straight to the owner.
  virtual std::string blocking_refusal(const redis::Command& /*command*/) const { return {}; }

 private:
  friend class StepRun;
  class Pin;

  call::Target* next_target(const redis::Command& command, std::string_view key) final;

  StepRun& take_run();
  void begin(StepRun& run, call::Call& call, std::size_t request_bytes);
  void begin(call::Call& call, const request::RedisCommandOrBlock& ask,
             std::shared_ptr<call::RedisPin> pin);
  void finish(StepRun& run);

  std::size_t owner_;
  std::vector<std::unique_ptr<StepRun>> free_;
};

}  // namespace kvferry::route
