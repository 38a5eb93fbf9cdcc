#include "ring/service/sessions/script_messages.h"

#include <array>
#include <string>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "core/protocol/resp/words.h"
#include "ring/service/engine_call.h"

namespace kvferry::convergence {

call::Call& ScriptMessages::intercept(call::Call& call) {
  call::Call& child = calls_.acquire_child(call, *this);
  child.redis_command = call.redis_command;
  child.next_at_owner = &call;
  return child;
}

std::string_view ScriptMessages::publish(const call::Origin& origin, std::string_view reply) {
  constexpr std::string_view kPush = ">3\r\n";
  while (reply.starts_with(kPush)) {
    resp::ReplyCursor cursor(reply.substr(kPush.size()));
    std::array<std::string_view, 3> words;
    if (!cursor.text(words[0]) || !cursor.text(words[1]) || !cursor.text(words[2])) {
      return {};
    }
    std::string bytes;
    resp::append_request(words, bytes);
    reply.remove_prefix(std::min(bytes.size(), reply.size()));
    call::Call& call = calls_.acquire_child(origin, *this);
    call.origin.is_unawaited = true;
    call.redis_command =
        resp::is_word(words[0], "spublish") ? redis::Id::Spublish : redis::Id::Publish;
    ring_->send(call, redis::Request{.command = redis::command(call.redis_command),
                                     .args = words,
                                     .arg_count = words.size(),
                                     .bytes = bytes});
  }
  return reply;
}

call::Flow ScriptMessages::on_reply(call::Call& call, const call::ReplyPart& part) {
  call::Call* const parent = call.next_at_owner;
  if (part.is_last) {
    calls_.release(call);
  }
  if (parent != nullptr && part.bytes.starts_with('>')) {
    answer_client(*parent, Operation::Kind::Update, Outcome::Done,
                  publish(parent->origin, part.bytes), true);
  } else if (parent != nullptr) {
    parent->sink->on_reply(*parent, part);
  }
  return call::Flow::Continue;
}

}  // namespace kvferry::convergence
