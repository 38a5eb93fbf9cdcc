// RedisScriptCall: one EVALSHA on its way: see redis_scripts.h.
//
//   Asked --a reply--> passed on
//     \--NOSCRIPT--> Waiting (later ones of its client are Asked) --> Asked once more, or passed on
//
// Lifetime:  from RedisScripts::send() to the last part of the parent's reply.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/intrusive_list.h"
#include "call/call.h"
#include "call/relay.h"
#include "fanout/room.h"
#include "pool/redis/redis_backend.h"
#include "pool/redis/redis_scripts.h"
#include "pool/redis/script_cache.h"

namespace kvferry::pool {

class RedisScriptCall final : public call::Relay, public base::ListHook<ScriptCallTag> {
 public:
  using Body = std::shared_ptr<const std::string>;

  RedisScriptCall(RedisScripts& home, RedisBackend& backend, backend::Backend& lane,
                  call::Call& parent, const ScriptDigest& digest)
      : home_(home), backend_(backend), lane_(lane), parent_(parent), digest_(digest) {}

  /// Where the request lies, behind this object in the same memory.
  void set_memory(const fanout::Room& room, std::string_view request) {
    room_ = room;
    request_ = request;
  }
  /// Writes the request to `link`, which has admitted the parent; behind SCRIPT LOAD with a `body`.
  void ask(backend::Link& link, const Body& body);
  /// The same over whatever link the client has now. Answers the parent when there is none.
  void ask_again();
  /// Tells the client that the script is missing. This object is gone then.
  void give_up();

  const ScriptDigest& digest() const { return digest_; }
  bool is_like(const RedisScriptCall& other) const {
    return link_ == other.link_ && parent_.origin.client == other.parent_.origin.client;
  }
  /// The server was given the script, and does not have it all the same.
  bool was_loaded() const { return is_loaded_; }
  /// The reply has come from another link than the one that the request was written to, which may
  /// be gone.
  bool is_elsewhere() const { return is_elsewhere_; }
  /// Calls of the client that wait at the link.
  std::uint32_t later_calls() const { return link_->count_client(parent_.origin.client); }
  /// SCRIPT LOAD was written to `link` with it, and is not answered.
  bool loads(const ScriptDigest& digest, const backend::Link& link) const {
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
  backend::Link* link_ = nullptr;  // The last one that it was written to.
  ScriptDigest digest_;
  std::string_view request_;
  fanout::Room room_;
  std::uint32_t left_ = 0;  // Replies that have not ended.
  bool has_load_ = false;   // SCRIPT LOAD is what the first of them answers.
  bool is_loaded_ = false;  // The server was given the script.
  bool is_elsewhere_ = false;
};

}  // namespace kvferry::pool
