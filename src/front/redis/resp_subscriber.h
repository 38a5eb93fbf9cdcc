// RespSubscriber: what a client of Redis hears: from SUBSCRIBE to frames between its replies.
//
// SUBSCRIBE begins when all requests before it are answered, and those behind it wait until it is:
// so no message of a channel comes before the answer, and each request meets the mode that those
// before it have left. Messages come between whole replies (Session::push).
//
// Where routes lead channels to several pools, the client has an Ear at the hub of each. One
// SUBSCRIBE asks them one after the other, and is answered when the last one has.
//
// Lifetime:  from the first SUBSCRIBE until the client hears nothing; owned by its RespClient.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "call/subscriptions.h"
#include "protocol/resp/reply_writer.h"

namespace kvferry::call {
class Target;
}

namespace kvferry::front {

class RespClient;
class Session;

class RespSubscriber final {
 public:
  using Names = std::span<const std::string_view>;

  RespSubscriber(Session& session, RespClient& client);
  ~RespSubscriber();
  RespSubscriber(const RespSubscriber&) = delete;
  RespSubscriber& operator=(const RespSubscriber&) = delete;

  /// Hears `names` at the hubs that `target` has for them. False: there is none for one of them,
  /// and nothing was done.
  bool subscribe(call::ChannelKind kind, Names names, call::Target& target);
  /// Leaves `names`, or all of `kind` when there are none, and appends what is told about it.
  void unsubscribe(call::ChannelKind kind, Names names, std::string& text);
  /// Frames that follow are in `version`.
  void set_version(resp::Version version) noexcept;

  bool hears_any() const noexcept;
  std::vector<call::Channel*> channels(call::ChannelKind kind) const;

 private:
  class Ear;
  /// Names that a SUBSCRIBE has yet to ask a hub for.
  struct Part {
    call::SubscriptionHub* hub;
    std::vector<std::string> names;
  };

  std::size_t count(call::ChannelKind kind) const noexcept;
  /// The number that is told with each change: shard channels are counted by themselves.
  std::size_t told_count(call::ChannelKind kind) const;
  void publish_counts() const;
  void write_left(call::ChannelKind kind, const std::string_view* name,
                  resp::ReplyWriter& writer) const;
  Ear& ear_at(call::SubscriptionHub& hub);
  void ask_next();
  void on_joined(const call::Channel& channel);
  void on_subscribed(std::string_view error);

  Session& session_;
  RespClient& client_;
  std::vector<std::unique_ptr<Ear>> ears_;
  resp::Version version_;
  bool is_waiting_ = false;   // For the answers of hubs.
  call::ChannelKind kind_{};  // Of what is being subscribed to.
  std::vector<Part> parts_;   // The next one last.
  std::string joined_;        // Frames about it.
};

}  // namespace kvferry::front
