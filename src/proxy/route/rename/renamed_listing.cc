#include "proxy/route/rename/renamed_listing.h"

#include <array>
#include <vector>

#include "core/base/text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/reply_writer.h"

namespace kvferry::route {
namespace {

/// Returns the pattern that matches only `text`.
std::string literal_pattern(std::string_view text) {
  constexpr std::string_view kSpecialBytes = "*?[]\\";
  std::string pattern;
  for (const char byte : text) {
    pattern.append(kSpecialBytes.find(byte) == std::string_view::npos ? "" : "\\").push_back(byte);
  }
  return pattern;
}

}  // namespace

std::optional<RenamedListing> RenamedListing::of(const Renaming& renaming,
                                                 const redis::Command& command,
                                                 std::span<const std::string_view> words) {
  RenamedListing listing(renaming);
  listing.is_scan_ = command.id == redis::Id::Scan;
  if ((!listing.is_scan_ && command.id != redis::Id::Keys) || words.size() < 2) {
    return std::nullopt;
  }
  listing.pattern_at_ = listing.is_scan_ ? 0 : 1;
  for (std::size_t at = 2; listing.is_scan_ && at + 1 < words.size(); at += 2) {
    listing.pattern_at_ = base::upper_case(words[at]) == "MATCH" ? at + 1 : listing.pattern_at_;
  }
  if (listing.pattern_at_ != 0) {
    listing.pattern_ = words[listing.pattern_at_];
  }
  const bool is_renamed =
      renaming.covers_all_keys || listing.pattern_.starts_with(literal_pattern(renaming.from));
  return is_renamed && renaming.from != renaming.to ? std::optional(listing) : std::nullopt;
}

bool RenamedListing::rename_pattern(request::RouteCommand& command) const {
  // A pattern such as *:cart may match a part of the old prefix, so only append_reply() can apply
  // it.
  const std::string from = literal_pattern(renaming_->from);
  const std::string pattern =
      literal_pattern(renaming_->to)
          .append(pattern_.starts_with(from) ? pattern_.substr(from.size()) : "*");
  const std::array<std::string_view, 2> words = {"MATCH", pattern};
  return pattern_at_ == 0 ? command.splice(2, 0, words)
                          : command.splice(pattern_at_, 1, std::span(words).subspan(1));
}

bool RenamedListing::append_reply(std::string_view reply, std::string& out) const {
  std::vector<std::string_view> page;
  if (is_scan_ && !(resp::split_array(reply, page) && page.size() == 2)) {
    return false;
  }
  std::vector<std::string_view> keys;
  if (!resp::split_array(is_scan_ ? page[1] : reply, keys)) {
    return false;
  }
  const bool has_matched = pattern_.starts_with(literal_pattern(renaming_->from));
  std::vector<std::string> names;
  for (const std::string_view each : keys) {
    const std::optional<std::string_view> key = resp::bulk_of(each);
    if (key && key->starts_with(renaming_->to)) {
      names.emplace_back(renaming_->from).append(key->substr(renaming_->to.size()));
      if (!has_matched && !resp::matches_glob(pattern_, names.back())) {
        names.pop_back();
      }
    }
  }
  resp::ReplyWriter writer(resp::Version::Two, out);  // Both versions spell these types alike.
  if (is_scan_) {
    writer.array(2);
    out.append(page[0]);
  }
  writer.array(names.size());
  for (const std::string& name : names) {
    writer.bulk(name);
  }
  return true;
}

}  // namespace kvferry::route
