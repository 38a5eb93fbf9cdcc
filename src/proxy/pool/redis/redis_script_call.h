// RedisScriptCall is one EVALSHA in flight. redis_scripts.h describes when it is retried.
// The parent is the client's call. A link is one backend connection, and a lane holds a server's
// links for one RESP version and database.
//
//   Asked --a reply--> passed on
//     \--NOSCRIPT--> Waiting (for the client's later EVALSHAs) --> Asked once more, or passed on
//
// Lifetime:  from RedisScripts::send() to the last part of the parent's reply.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/call/relay.h"
#include "core/protocol/redis_commands/script_cache.h"
#include "proxy/fanout/room.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/redis/redis_scripts.h"

namespace kvferry::pool {

class RedisScriptCall final : public call::Relay, public base::ListHook<ScriptCallTag> {
 public:
  using Body = std::shared_ptr<const std::string>;

  /// `home`, `backend`, `lane` and `parent` must outlive this object. Call set_memory() before
  /// ask().
  RedisScriptCall(RedisScripts& home, RedisBackend& backend, backend::Backend& lane,
                  call::Call& parent, const redis::ScriptDigest& digest)
      : home_(home), backend_(backend), lane_(lane), parent_(parent), digest_(digest) {}

  /// Records the allocation that holds this object and, after it, the copy of the request.
  void set_memory(const fanout::Room& room, std::string_view request) {
    room_ = room;
    request_ = request;
  }
  /// Writes the request to `link`, preceded by SCRIPT LOAD if `body` is set. The link must have
  /// admitted the parent.
  void ask(backend::Link& link, const Body& body);
  /// Sends the request again on the client's current link, or answers the parent if there is none.
  void ask_again();
  /// Returns NOSCRIPT to the client, and destroys this object.
  void give_up();

  const redis::ScriptDigest& digest() const { return digest_; }
  bool is_like(const RedisScriptCall& other) const {
    return link_ == other.link_ && parent_.origin.client == other.parent_.origin.client;
  }
  /// Whether the script was loaded for this call, so that another SCRIPT LOAD would not help.
  bool was_loaded() const { return is_loaded_; }
  /// Whether the reply came from a link other than the original one, which may no longer exist.
  bool is_elsewhere() const { return is_elsewhere_; }
  /// Returns the number of the client's calls that are outstanding on the link.
  std::uint32_t later_calls() const { return link_->count_client(parent_.origin.client); }
  /// Whether this call has an unanswered SCRIPT LOAD of `digest` on `link`.
  bool loads(const redis::ScriptDigest& digest, const backend::Link& link) const {
    return has_load_ && link_ == &link && digest_ == digest;
  }

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  call::Flow pass_on(const call::ReplyPart& part);
  void leave();

  RedisScripts& home_;
  RedisBackend& backend_;
  backend::Backend& lane_;
  call::Call& parent_;
  backend::Link* link_ = nullptr;  // The link of the latest attempt.
  redis::ScriptDigest digest_;
  std::string_view request_;
  fanout::Room room_;
  std::uint32_t left_ = 0;  // Replies that are not complete yet.
  bool has_load_ = false;   // The next reply is that of SCRIPT LOAD.
  bool is_loaded_ = false;  // The server was given the script.
  bool is_elsewhere_ = false;
};

}  // namespace kvferry::pool
