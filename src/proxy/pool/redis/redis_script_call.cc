#include "proxy/pool/redis/redis_script_call.h"

#include "core/protocol/resp/request_writer.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kNoScriptWord = "-NOSCRIPT ";
constexpr std::string_view kNoScriptLine = "-NOSCRIPT No matching script. Please use EVAL.\r\n";
constexpr std::string_view kLoadHead = "*3\r\n$6\r\nSCRIPT\r\n$4\r\nLOAD\r\n";

}  // namespace

void RedisScriptCall::ask(backend::Link& link, const Body& body) {
  std::size_t bytes = 0;
  const auto write = [&](std::string_view piece) {
    link.write(piece);
    bytes += piece.size();
  };
  has_load_ = body != nullptr;
  if (has_load_) {
    write(kLoadHead);
    resp::write_bulk(*body, write);
    is_loaded_ = true;
    home_.shared_.counts.add(RedisEvent::ScriptLoaded);
  }
  write(request_);
  lane_.stats().bytes_sent.add(bytes);
  Call& call = home_.context_.calls.acquire_child(parent_, *this);
  child_ = &call;
  link_ = &link;
  call.command = parent_.command;
  call.redis_command = parent_.redis_command;
  call.reply_count = left_ = has_load_ ? 2 : 1;
  parent_.source = this;
  home_.asked_.push_back(*this);
  link.commit(call);
}

void RedisScriptCall::ask_again() {
  backend::Failure why;
  backend::Link* const link = lane_.admit(parent_, why);
  if (link != nullptr) {
    ask(*link, home_.body_to_load(*link, digest_));
    is_loaded_ = true;  // This request or an earlier one loads the script.
    return;
  }
  Call& parent = parent_;
  backend::Backend& lane = lane_;
  leave();
  lane.refuse(parent, why);
}

void RedisScriptCall::give_up() {
  home_.shared_.counts.add(RedisEvent::ScriptMissing);
  Call& parent = parent_;
  leave();
  call::answer(parent, kNoScriptLine, ReplyCode::ServerError);
}

Flow RedisScriptCall::on_reply(Call& call, const ReplyPart& part) {
  const bool is_of_load = left_ == 2 && !part.is_last;
  left_ = part.is_last ? 0 : call.reply_count;
  is_elsewhere_ = call.source != link_;
  if (is_of_load) {
    has_load_ = left_ == 2;
    return Flow::Continue;  // The next reply shows whether SCRIPT LOAD has worked.
  }
  if (!part.is_last) {
    return pass_on(part);
  }
  unlink();
  home_.context_.calls.release(call);
  child_ = nullptr;
  has_load_ = false;
  const bool is_missing = part.is_first && part.bytes.starts_with(kNoScriptWord);
  if (is_missing) {
    backend_.known_scripts().remove(digest_);
    home_.on_missing(*this);  // This object may be gone.
    return Flow::Continue;
  }
  home_.on_run(*this);
  return pass_on(part);
}

/// The last part ends this object.
Flow RedisScriptCall::pass_on(const ReplyPart& part) {
  if (part.is_first && !memcache::is_error(part.code) && !is_elsewhere_) {
    home_.note_known(backend_, digest_);
  }
  Call& parent = parent_;
  if (part.is_last) {
    leave();
  }
  return parent.sink->on_reply(parent, part);
}

void RedisScriptCall::on_blocked(Call& /*call*/) {
  parent_.sink->on_blocked(parent_);
}

void RedisScriptCall::leave() {
  const fanout::Room room = room_;
  base::BlockPool& blocks = home_.context_.loop.blocks();
  this->~RedisScriptCall();
  fanout::release_room(blocks, room, this);
}

}  // namespace kvferry::pool
