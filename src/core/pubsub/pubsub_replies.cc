#include "core/pubsub/pubsub_replies.h"

#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/words.h"

namespace kvferry::pubsub {

using call::ChannelKind;
using redis::Merge;
using resp::ReplyWriter;
using Row = SubscriptionCounts::Row;

ChannelKind channel_kind_of(const redis::Command& command) {
  if (command.name.starts_with("pubsub|shard")) {
    return ChannelKind::Shard;
  }
  return command.merge == Merge::Sum ? ChannelKind::Pattern : ChannelKind::Channel;
}

std::vector<std::string_view> subscribed_names(const SubscriptionCounts& counts, ChannelKind kind,
                                               const std::string* pattern) {
  std::vector<std::string_view> names;
  counts.for_each(kind, [&](std::string_view name, const Row& row) {
    if (row.sessions != 0 && (pattern == nullptr || resp::matches_glob(*pattern, name))) {
      names.push_back(name);
    }
  });
  return names;
}

void write_names(const std::vector<std::string_view>& names, ReplyWriter& reply) {
  reply.array(names.size());
  for (const std::string_view name : names) {
    reply.bulk(name);
  }
}

std::string pubsub_error(std::span<const std::string_view> args) {
  const bool lists_names = args.size() > 1 && (resp::is_word(args[1], "channels") ||
                                               resp::is_word(args[1], "shardchannels"));
  if (!lists_names || args.size() <= kPatternIndex + 1) {
    return {};
  }
  return std::string("ERR unknown subcommand or wrong number of arguments for '")
      .append(args[1])
      .append("'. Try PUBSUB HELP.");
}

void write_pubsub_reply(const SubscriptionCounts& counts, const redis::Command& command,
                        std::span<const std::string_view> args, ReplyWriter& reply) {
  const ChannelKind kind = channel_kind_of(command);
  if (command.merge == Merge::Union) {
    const bool has_pattern = args.size() > kPatternIndex;
    const std::string pattern(has_pattern ? args[kPatternIndex] : std::string_view());
    write_names(subscribed_names(counts, kind, has_pattern ? &pattern : nullptr), reply);
  } else if (command.merge == Merge::SumByName) {
    reply.array(2 * (args.size() - kPatternIndex));
    for (const std::string_view name : args.subspan(kPatternIndex)) {
      reply.bulk(name);
      reply.integer(counts.find(kind, name).sessions);
    }
  } else {
    reply.integer(static_cast<std::int64_t>(counts.heard(kind)));
  }
}

}  // namespace kvferry::pubsub
