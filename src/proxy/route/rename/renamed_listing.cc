#include "proxy/route/rename/renamed_listing.h"

#include <array>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/reply_writer.h"
#include "core/protocol/resp/words.h"
#include "proxy/route/rename/channel_names.h"

namespace kvferry::route {

std::optional<RenamedListing> RenamedListing::of(const Renaming& renaming,
                                                 const redis::Command& command,
                                                 std::span<const std::string_view> words) {
  RenamedListing listing(renaming, command.id);
  switch (command.id) {
    case redis::Id::Keys:
      listing.pattern_at_ = 1;
      break;
    case redis::Id::Scan:
      for (std::size_t at = 2; at + 1 < words.size(); at += 2) {
        listing.pattern_at_ = resp::is_word(words[at], "match") ? at + 1 : listing.pattern_at_;
      }
      break;
    case redis::Id::PubsubChannels:
    case redis::Id::PubsubShardchannels:
      listing.pattern_at_ = words.size() > 2 ? 2 : 0;
      break;
    default:
      return std::nullopt;
  }
  if (words.size() < 2 || !renaming.changes_names()) {
    return std::nullopt;
  }
  if (listing.pattern_at_ != 0) {
    listing.pattern_ = words[listing.pattern_at_];
  }
  const bool is_renamed = renaming.covers_all_keys || renaming.may_concern(listing.pattern_) ||
                          command.id == redis::Id::PubsubChannels;
  return is_renamed ? std::optional(listing) : std::nullopt;
}

std::string RenamedListing::server_pattern() const {
  if (id_ != redis::Id::PubsubChannels) {
    return renaming_->pattern_to_server(pattern_);
  }
  const ServerPatterns patterns = channel_patterns_to_server(*renaming_, pattern_);
  return patterns.ordinary && !patterns.notifications ? *patterns.ordinary : "*";
}

bool RenamedListing::rename_pattern(request::RouteCommand& command) const {
  const std::string pattern = server_pattern();
  const std::array<std::string_view, 2> words = {"MATCH", pattern};
  const auto only_pattern = std::span(words).subspan(1);
  if (pattern_at_ != 0) {
    return command.splice(pattern_at_, 1, only_pattern);
  }
  return id_ == redis::Id::Scan ? command.splice(2, 0, words) : command.splice(2, 0, only_pattern);
}

bool RenamedListing::append_reply(std::string_view reply, std::string& out) const {
  const bool is_scan = id_ == redis::Id::Scan;
  std::vector<std::string_view> page;
  if (is_scan && !(resp::split_array(reply, page) && page.size() == 2)) {
    return false;
  }
  std::vector<std::string_view> listed;
  if (!resp::split_words(is_scan ? page[1] : reply, listed)) {
    return false;
  }
  const auto matches = [this](std::string_view name) { return resp::matches_glob(pattern_, name); };
  std::vector<std::string> names;
  std::string name;
  for (const std::string_view each : listed) {
    if (id_ == redis::Id::PubsubChannels ? channel_to_client(*renaming_, each, name, matches)
                                         : renaming_->to_client(each, 0, name, matches)) {
      names.push_back(name);
    }
  }
  resp::ReplyWriter writer(resp::Version::Two, out);  // Both versions spell these types alike.
  if (is_scan) {
    writer.array(2);
    out.append(page[0]);
  }
  writer.array(names.size());
  for (const std::string& each : names) {
    writer.bulk(each);
  }
  return true;
}

}  // namespace kvferry::route
