#include "ring/stores/scripts/script_guard.h"

#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "core/call/relay.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"
#include "ring/stores/channel.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {

/// Relays the reply to a call of a script that is not yet known to compile. The WrappedScript sees
/// the reply too, and learns from a success that the code compiles.
class ScriptGuard::FirstCall final : public call::Relay {
 public:
  FirstCall(call::CallPool& calls, call::Call& parent, WrappedScriptPtr script)
      : calls_(calls), parent_(parent), script_(std::move(script)) {}

  /// Returns the call that the store must answer. The relay owns itself until the reply is
  /// complete.
  static call::Call& start(std::unique_ptr<FirstCall> relay) {
    FirstCall& self = *relay;
    self.self_ = std::move(relay);
    self.child_ = &self.calls_.acquire_child(self.parent_, self);
    self.child_->redis_command = self.parent_.redis_command;
    return *self.child_;
  }

  call::Flow on_reply(call::Call& child, const call::ReplyPart& part) override {
    if (part.is_first && !part.failure) {
      script_->on_reply(part.bytes);
    }
    parent_.answerer = child.answerer;
    if (!part.is_last) {
      parent_.source = child.source == nullptr ? nullptr : this;
      return parent_.sink->on_reply(parent_, part);
    }
    const std::unique_ptr<FirstCall> self = std::move(self_);
    calls_.release(child);
    return parent_.sink->on_reply(parent_, part);
  }

 private:
  call::CallPool& calls_;
  call::Call& parent_;
  WrappedScriptPtr script_;
  std::unique_ptr<FirstCall> self_;
};

/// Holds back the reply to a successful change of function libraries, such as FUNCTION LOAD, until
/// a FUNCTION LIST has updated the catalog.
class ScriptGuard::LibraryChange final : public call::ReplySink {
 public:
  LibraryChange(ScriptGuard& guard, call::Call& parent) : guard_(guard), parent_(parent) {}

  /// Returns the call that the store must answer. The object owns itself until it has answered
  /// `parent_`.
  static call::Call& start(std::unique_ptr<LibraryChange> change) {
    LibraryChange& self = *change;
    self.self_ = std::move(change);
    return self.new_child(self.parent_.redis_command);
  }

  call::Flow on_reply(call::Call& child, const call::ReplyPart& part) override {
    received_ += part.bytes;
    if (!part.is_last) {
      return call::Flow::Continue;
    }
    guard_.calls_.release(child);
    if (listing_number_ != 0) {
      guard_.recorder_.on_listed(listing_number_, part.failure ? "" : std::string_view(received_));
      finish();
      return call::Flow::Continue;
    }
    reply_ = std::exchange(received_, {});
    code_ = part.code;
    failure_ = part.failure;
    if (part.failure || is_redis_error(reply_)) {
      finish();
    } else {
      list();
    }
    return call::Flow::Continue;
  }

 private:
  call::Call& new_child(redis::CommandId command) {
    call::Call& child = guard_.calls_.acquire_child(parent_, *this);
    child.redis_command = command;
    return child;
  }

  void list() {
    constexpr std::array<std::string_view, 3> kWords = {"FUNCTION", "LIST", "WITHCODE"};
    const redis::Command& command = redis::command(redis::Id::FunctionList);
    listing_number_ = guard_.recorder_.catalog().begin_listing();
    guard_.own_store_.send(new_child(command.id), redis::Request{.command = command,
                                                                 .args = kWords,
                                                                 .arg_count = kWords.size(),
                                                                 .bytes = kListLibraries});
  }

  void finish() {
    const std::unique_ptr<LibraryChange> self = std::move(self_);
    if (failure_) {
      call::fail(parent_, reply_, failure_);
    } else {
      call::answer(parent_, reply_, code_);
    }
  }

  ScriptGuard& guard_;
  call::Call& parent_;
  std::string received_;
  std::string reply_;
  // `code_` and `failure_` describe the reply in `reply_`.
  memcache::ReplyCode code_ = memcache::ReplyCode::ServerError;
  call::Failure failure_{};
  // The sequence number of the FUNCTION LIST request, or 0 until that request is sent.
  std::uint64_t listing_number_ = 0;
  std::unique_ptr<LibraryChange> self_;
};

void ScriptGuard::send(call::Target& store, call::Call& call, const redis::Request& request) {
  constexpr std::uint32_t kScripting = redis::category_bit("scripting");
  const redis::Command& command = request.command;
  if ((command.categories & kScripting) == 0 || !recorder_.catalog().has_servers) [[likely]] {
    store.send(call, request);
  } else if (is_script_call(command, request.args)) {
    send_script(store, call, request);
  } else if (command.id == redis::Id::ScriptLoad && request.args.size() == 3) {
    send_load(store, call, request);
  } else if (command.is_write() && command.key_rule == redis::KeyRule::None) {
    store.send(LibraryChange::start(std::make_unique<LibraryChange>(*this, call)), request);
  } else {
    store.send(call, request);
  }
}

void ScriptGuard::send_script(call::Target& store, call::Call& call,
                              const redis::Request& request) {
  WrappedScriptPtr script = recorder_.append_unlogged(bytes_, request.command, request.args,
                                                      request.database, Wrapper::Guard);
  // A member that still runs without replicated logs (`convergence: off`) forwards EVALSHA without
  // the script's text. The Redis server may then know a script that this node's catalog lacks.
  if (script == nullptr && is_call_by_digest(request.command) &&
      recorder_.catalog().is_converting) {
    bytes_.clear();
    // The other replicas run this call, so answering NOSCRIPT here would make the replicas diverge.
    store.send(call, request);
    return;
  }
  if (script == nullptr || script->stage != WrappedScript::Stage::Uncached) {
    send_composed(store, call, request);
    return;
  }
  if (script->calls == 1 && !script->is_function) {
    // Remember the script, because the client may call it with EVALSHA next.
    recorder_.catalog().add(script->body);
  }
  send_composed(store,
                FirstCall::start(std::make_unique<FirstCall>(calls_, call, std::move(script))),
                request);
}

// The server need not keep the script of a SCRIPT LOAD: the catalog has the script already, and the
// ring runs only wrapped copies of it. If the server's cache is too full, a substitute command just
// produces the reply.
void ScriptGuard::send_load(call::Target& store, call::Call& call, const redis::Request& request) {
  ScriptCatalog& catalog = recorder_.catalog();
  if (catalog.may_load()) {
    catalog.on_cached(request.args[2].size());
    store.send(call, request);
  } else {
    append_load_substitute(bytes_, request.args[2]);
    send_composed(store, call, request);
  }
}

void ScriptGuard::send_composed(call::Target& store, call::Call& call,
                                const redis::Request& request) {
  // store.send() may answer at once, and the reply may start another request that uses this guard.
  // The buffers are therefore moved into local variables during the call.
  std::string bytes = std::exchange(bytes_, {});
  std::vector<std::string_view> words = std::exchange(words_, {});
  resp::split_words(bytes, words);
  store.send(call, redis::Request{.command = *redis::resolve(words).command,
                                  .args = words,
                                  .arg_count = static_cast<std::uint32_t>(words.size()),
                                  .bytes = bytes,
                                  .version = request.version,
                                  .database = request.database,
                                  .client_id = request.client_id});
  recycle(bytes);
  bytes_ = std::move(bytes);
  words_ = std::move(words);
}

}  // namespace kvferry::convergence
