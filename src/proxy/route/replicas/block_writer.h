// BlockWriter collects Redis commands, and turns them into one command or a transaction.
//
// Threads: It is used on one worker.
#pragma once

#include <string>
#include <vector>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_writer.h"
#include "core/request/route_command.h"

namespace kvferry::route {

class BlockWriter {
 public:
  bool is_empty() const { return commands_.empty(); }

  void add(request::RouteCommand::Words words) { add(*redis::resolve(words).command, words); }
  void add(const redis::Command& command, request::RouteCommand::Words words) {
    const std::size_t begin = bytes_.size();
    resp::append_request(words, bytes_);
    commands_.push_back({.command = &command,
                         .arg_count = static_cast<std::uint32_t>(words.size()),
                         .begin = begin,
                         .size_bytes = bytes_.size() - begin});
  }

  /// Moves the commands, of which there must be one, to `out`. Several become a transaction, and so
  /// does a single one with `is_block`.
  void move_to(request::RouteCommand& out, const request::RedisSession& session, bool is_block) {
    is_block = is_block || commands_.size() > 1;
    const redis::Block block{.commands = commands_, .bytes = bytes_};
    request::RouteCommand whole;
    request::RouteCommand only;
    whole.borrow(request::RedisCommandOrBlock(block));
    if (!is_block) {
      whole.show_queued(0, only);
    }
    out.borrow((is_block ? whole : only).ask());
    out.set_session(session);
    out.keep();
    commands_.clear();
    bytes_.clear();
  }

 private:
  std::string bytes_;
  std::vector<redis::QueuedCommand> commands_;
};

}  // namespace kvferry::route
