// A script's messages are published after its end, so that a stopped script publishes none. Until
// then they are a string of RESP3 pushes, each with the command, the channel and the message.
//
// Threads: The functions are pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/reply_writer.h"
#include "store/script/interpreter.h"

namespace kvferry::script {

/// `words` are those of a PUBLISH or SPUBLISH.
inline void append_message(Words words, std::string& messages) {
  resp::ReplyWriter writer(resp::Version::Three, messages);
  writer.push(words.size());
  for (const std::string_view word : words) {
    writer.bulk(word);
  }
}

/// Calls `publish(command, words)` for each message.
template <typename Publish>
void for_each_message(std::string_view messages, Publish publish) {
  resp::ReplyCursor cursor(messages);
  std::string_view head;
  std::array<std::string_view, 3> words;
  while (cursor.line(head) && cursor.text(words[0]) && cursor.text(words[1]) &&
         cursor.text(words[2])) {
    publish(*redis::resolve(words).command, Words(words));
  }
}

}  // namespace kvferry::script
