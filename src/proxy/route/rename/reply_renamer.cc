#include "proxy/route/rename/reply_renamer.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "core/base/line_end.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/route/rename/renamed_request.h"

namespace kvferry::route {
namespace {

ReplyRenamer::Role reply_role_of(const redis::Command& command) {
  using redis::Id;
  switch (command.id) {
    case Id::Blmpop:
    case Id::Blpop:
    case Id::Brpop:
    case Id::Bzmpop:
    case Id::Bzpopmax:
    case Id::Bzpopmin:
    case Id::Lmpop:
    case Id::Zmpop:
      return ReplyRenamer::Role::Named;
    case Id::Xread:
    case Id::Xreadgroup:
      return ReplyRenamer::Role::Streams;
    case Id::PubsubNumsub:
    case Id::PubsubShardnumsub:
      return ReplyRenamer::Role::Pairs;
    case Id::Xautoclaim:
    case Id::Xclaim:
    case Id::XgroupCreateconsumer:
    case Id::XgroupDelconsumer:
    case Id::XgroupSetid:
    case Id::XinfoConsumers:
    case Id::Xnack:
    case Id::Xpending:
      return ReplyRenamer::Role::DataOrError;
    default:
      return ReplyRenamer::Role::Data;
  }
}

/// Returns `name` as an error has it. The server ends it at a NUL, and removes line breaks.
std::string quoted_in_error(std::string_view name) {
  std::string text(name.substr(0, name.find('\0')));
  std::ranges::replace_if(text, [](char byte) { return byte == '\r' || byte == '\n'; }, ' ');
  return "'" + text + "'";
}

/// The call owns this object through its `sink`.
class RenamingSink final : public call::ReplySink {
 public:
  RenamingSink(call::ReplySink& sink, ReplyRenamer&& renamer)
      : sink_(sink), renamer_(std::move(renamer)) {}

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    call::ReplyPart renamed = part;
    std::string bytes;
    if (!part.is_broken) {
      bytes.reserve(part.bytes.size());
      renamer_.translate(part.bytes, bytes);
      renamed.bytes = bytes;
    }
    if (!part.is_last && bytes.empty()) {
      return call::Flow::Continue;
    }
    renamed.is_first = !std::exchange(has_passed_part_, true);
    const std::unique_ptr<RenamingSink> self(part.is_last ? this : nullptr);
    if (part.is_last) {
      call.sink = &sink_;
    }
    return sink_.on_reply(call, renamed);
  }
  void prefetch(const call::Call& call) const override { sink_.prefetch(call); }
  void on_blocked(call::Call& call) override { sink_.on_blocked(call); }

 private:
  call::ReplySink& sink_;
  ReplyRenamer renamer_;
  bool has_passed_part_ = false;
};

}  // namespace

bool reply_names_keys(const redis::Command& command) {
  return reply_role_of(command) != ReplyRenamer::Role::Data;
}

void rename_reply(call::Call& call, ReplyRenamer&& renamer) {
  if (renamer.has_names()) {
    call.sink = std::make_unique<RenamingSink>(*call.sink, std::move(renamer)).release();
  }
}

void ReplyRenamer::expect(const Renaming& renaming, const redis::Request& request) {
  Command command{.number = expected_count_++, .role = reply_role_of(request.command), .names = {}};
  if (command.role == Role::Pairs) {
    for (const std::string_view channel : request.args.subspan(2)) {
      Name& name = command.names.emplace_back();
      name.of_client = channel;
      counted_channel_to_server(renaming, request.command, channel, name.of_server);
      // A `map` asks all its routes, and adds up their counts.
      name.is_foreign = renaming.covers_all_keys && !renaming.from.empty() &&
                        renaming.changes_names() && name.of_server == channel;
    }
  } else if (command.role != Role::Data) {
    redis::KeyPlaces keys;
    redis::find_keys(request.command, request.args, keys);
    for (const redis::KeyPlace& key : keys.all()) {
      Name& name = command.names.emplace_back();
      name.of_client = request.args[key.index];
      renaming.to_server(name.of_client, 0, name.of_server);
    }
  }
  const auto differs = [](const Name& name) {
    return name.is_foreign || name.of_client != name.of_server;
  };
  if (std::ranges::any_of(command.names, differs)) {
    commands_.push_back(std::move(command));
  }
}

void ReplyRenamer::translate(std::string_view bytes, std::string& out) {
  while (!bytes.empty()) {
    if (step_ == Step::Between) {
      begin_value(bytes.front());
    }
    if (step_ == Step::Rest) {
      out.append(bytes);
      return;
    }
    bytes.remove_prefix(step_ == Step::Header ? take_header(bytes, out) : take_value(bytes, out));
  }
}

void ReplyRenamer::begin_value(char type) {
  while (!levels_.empty() && levels_.back().next == levels_.back().size) {
    levels_.pop_back();
  }
  if (std::exchange(has_begun_, true) && levels_.empty()) {
    step_ = Step::Rest;
    return;
  }
  role_ = next_role();
  step_ = Step::Value;
  if (role_ == Role::Data || role_ == Role::Name || role_ == Role::ForeignCount) {
    return;
  }
  if (type == '-' && role_ != Role::Transaction) {
    role_ = Role::Error;
  } else if ((type == '*' || type == '%') && role_ != Role::DataOrError) {
    step_ = Step::Header;
  } else {
    role_ = Role::Data;
  }
}

ReplyRenamer::Role ReplyRenamer::next_role() {
  if (levels_.empty()) {
    return is_transaction_ ? Role::Transaction : begin_command(0);
  }
  const std::int64_t index = levels_.back().next++;
  switch (levels_.back().role) {
    case Role::Transaction:
      return begin_command(static_cast<std::size_t>(index));
    case Role::Streams:
      return Role::Named;
    case Role::Pairs:
      if (index % 2 == 0) {
        return Role::Name;
      }
      return is_name_foreign_ ? Role::ForeignCount : Role::Data;
    default:
      return index == 0 ? Role::Name : Role::Data;
  }
}

ReplyRenamer::Role ReplyRenamer::begin_command(std::size_t number) {
  if (begun_commands_ == commands_.size() || commands_[begun_commands_].number != number) {
    return Role::Data;
  }
  next_name_ = 0;
  return commands_[begun_commands_++].role;
}

std::size_t ReplyRenamer::take_header(std::string_view bytes, std::string& out) {
  const std::size_t end = bytes.find('\n');
  const std::string_view taken = bytes.substr(0, end == std::string_view::npos ? end : end + 1);
  out.append(taken);
  held_.append(taken);
  if (end == std::string_view::npos) {
    return taken.size();
  }
  const bool is_map = held_.front() == '%';
  const std::string_view digits =
      std::string_view(held_).substr(1, held_.size() - 1 - base::kLineEndBytes);
  std::int64_t count = 0;
  step_ =
      resp::read_integer(digits, count) && count <= resp::kElementsMax ? Step::Between : Step::Rest;
  if (step_ == Step::Between && count > 0) {
    levels_.push_back({.role = is_map ? Role::Pairs : role_, .size = is_map ? 2 * count : count});
  }
  held_.clear();
  return taken.size();
}

std::size_t ReplyRenamer::take_value(std::string_view bytes, std::string& out) {
  const resp::ReplyScanner::Scan scan = scanner_.scan(bytes);
  if (scan.state == resp::ReplyScanner::State::Bad) {
    out.append(held_);
    step_ = Step::Rest;
    return 0;
  }
  (role_ == Role::Data ? out : held_).append(bytes.substr(0, scan.taken_bytes));
  if (scan.state == resp::ReplyScanner::State::End) {
    if (role_ == Role::Name) {
      write_name(out);
    } else if (role_ == Role::Error) {
      write_error(out);
    } else if (role_ == Role::ForeignCount) {
      out.append(":0\r\n");
    }
    held_.clear();
    step_ = Step::Between;
  }
  return scan.taken_bytes;
}

/// A reply has its names in the order of the request, so the search begins behind the last match.
void ReplyRenamer::write_name(std::string& out) {
  const std::vector<Name>& names = commands_[begun_commands_ - 1].names;
  const std::optional<std::string_view> of_server = resp::bulk_of(held_);
  is_name_foreign_ = false;
  for (std::size_t tried = 0; tried < names.size(); ++tried) {
    const Name& name = names[next_name_++ % names.size()];
    if (of_server == name.of_server) {
      is_name_foreign_ = name.is_foreign;
      resp::ReplyWriter(resp::Version::Two, out).bulk(name.of_client);
      return;
    }
  }
  out.append(held_);
}

/// The error NOGROUP has the key either at its start or at its end.
void ReplyRenamer::write_error(std::string& out) {
  constexpr std::string_view kKeyFirst = "-NOGROUP No such key ";
  constexpr std::string_view kKeyLast = "-NOGROUP No such consumer group ";
  const bool is_key_first = held_.starts_with(kKeyFirst);
  if (is_key_first || held_.starts_with(kKeyLast)) {
    for (const Name& name : commands_[begun_commands_ - 1].names) {
      const std::string key = quoted_in_error(name.of_server);
      const std::size_t room = held_.size() - base::kLineEndBytes;
      const std::size_t at = is_key_first ? kKeyFirst.size() : room - std::min(room, key.size());
      if (held_.compare(at, key.size(), key) == 0) {
        held_.replace(at, key.size(), quoted_in_error(name.of_client));
        break;
      }
    }
  }
  out.append(held_);
}

}  // namespace kvferry::route
