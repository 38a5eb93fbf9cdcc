#include "proxy/route/keys/memcache_rename_route.h"

#include <utility>

#include "core/protocol/memcache/token_walker.h"
#include "core/request/key_effect.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kBadRenamedKeyLine =
    "CLIENT_ERROR the renamed key must have 1 to 250 bytes\r\n";

/// Appends `reply` with the key of `request`. Returns false if the reply has no key.
bool append_with_key_of(const memcache::Request& request, const request::RouteReply& reply,
                        std::string& out) {
  const bool is_in_flag = reply.find_flag('k').is_found;
  if (!is_in_flag && reply.wire_code() != memcache::ReplyCode::Value &&
      reply.wire_code() != memcache::ReplyCode::MetaMe) {
    return false;
  }
  const std::string_view line = reply.bytes().substr(0, reply.bytes().find("\r\n"));
  memcache::TokenWalker words(line);
  out.append(words.next());
  if (!is_in_flag) {
    words.next();
    out.append(" ").append(request.key);
  }
  for (std::string_view word = words.next(); !word.empty(); word = words.next()) {
    if (is_in_flag && word.front() == 'k') {
      out.append(" k").append(request.key).append(request.base64_key ? " b" : "");
    } else if (word != "b") {
      out.append(" ").append(word);
    }
  }
  out.append(reply.bytes().substr(line.size()));
  return true;
}

}  // namespace

const RouteChild* MemcacheRenameRoute::select(memcache::Command command,
                                              std::string_view key) const {
  return memcache::is_meta(command) || rewrite_.changes(key) ? nullptr : children().data();
}

void MemcacheRenameRoute::locate(const SoughtKey& key, KeyLocations& locations) const {
  request::KeyBuffer buffer;
  const auto plain = key.is_base64 ? memcache::decode_base64_key(key.name, buffer) : key.name;
  SoughtKey renamed = key;
  if (plain && rewrite_.changes(*plain)) {
    rewrite_.apply(*plain, located_key_);
    renamed.name = key.is_base64 ? memcache::encode_base64_key(located_key_, buffer)
                                 : std::string_view(located_key_);
  }
  locations.add(children().front(), renamed);
}

void MemcacheRenameRoute::send(call::Call& call, const memcache::Request& request) {
  request::KeyBuffer buffer;
  if (rewrite_.changes(request.base64_key ? request::plain_key(request, buffer) : request.key)) {
    WaitingRoute::send(call, request);
  } else {
    pass(call, request, children().front());
  }
}

void MemcacheRenameRoute::start(RouteRun& run) {
  const memcache::Request& request = run.request().shown();
  request::KeyBuffer buffer;
  const auto plain =
      request.base64_key ? memcache::decode_base64_key(request.key, buffer) : request.key;
  if (!plain) {
    run.answer_text("CLIENT_ERROR error decoding key\r\n", memcache::ReplyCode::ClientError);
    return;
  }
  rewrite_.apply(*plain, key_);
  const std::string_view key =
      request.base64_key ? memcache::encode_base64_key(key_, buffer) : std::string_view(key_);
  const bool follows_exptime =
      request.command == memcache::Command::Gat || request.command == memcache::Command::Gats;
  request::RouteRequest& renamed = run.side_request();
  renamed.borrow(request);
  if (key.empty() || key.size() > memcache::kKeyBytesMax ||
      renamed.set_token(follows_exptime ? 3 : 2, key) != request::EditError::None) {
    run.answer_text(kBadRenamedKeyLine, memcache::ReplyCode::ClientError);
    return;
  }
  run.context().enqueue(0, renamed);
  if (run.context().wait_for(0, std::nullopt)) {
    on_wait_over(run);
  }
}

void MemcacheRenameRoute::on_wait_over(RouteRun& run) {
  run.side_request();  // This frees a large value.
  const request::RouteReply& reply = run.context().reply(0);
  // The answer may start another request, which must not reuse the buffer.
  std::string text = std::exchange(spare_reply_, {});
  text.clear();
  host().hold();
  if (reply.is_ok() && append_with_key_of(run.request().shown(), reply, text)) {
    run.answer_text(text, reply.wire_code());
  } else {
    run.answer_with(0);
  }
  if (text.capacity() <= request::kReplyBytesKept) {
    spare_reply_ = std::move(text);
  }
  host().let_go();
}

}  // namespace kvferry::route
