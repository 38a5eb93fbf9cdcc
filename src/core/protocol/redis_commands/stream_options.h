// These functions parse the stream commands whose result depends on a server's clock or memory
// layout. Rings and routes use them to repeat such a write on another server.
//
// Lifetime:  The results are views of the given words.
// Threads:   The functions are pure.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace kvferry::redis {

using Words = std::span<const std::string_view>;

/// A min-idle-time that no entry can reach. With it, XCLAIM claims nothing, and only creates its
/// consumer and drops the pending entries that have been deleted.
inline constexpr std::string_view kEndlessIdleTime = "9223372036854775807";
/// The index of the first id among the words of XCLAIM.
inline constexpr std::size_t kClaimIdsAt = 5;

/// The arguments of XREADGROUP.
struct GroupRead {
  std::string_view group{};
  std::string_view consumer{};
  bool is_acknowledged = true;
  bool claims = false;
  bool has_other_option = false;
  Words head{};  // The command's words up to and including STREAMS.
  Words keys{};
  Words ids{};
};
GroupRead group_read_of(Words words) noexcept;

/// The options of XADD or XTRIM, each with its arguments.
struct StreamOptions {
  Words creation{};
  Words references{};
  Words trim{};
  Words limit{};
  Words idempotence{};
  std::size_t end = 2;  // The index of the first word that is no known option.

  bool is_approximate() const noexcept { return trim.size() == 3 && trim[1] == "~"; }
};
StreamOptions stream_options_of(Words words) noexcept;

/// Returns the index of the first word of XCLAIM that follows its ids.
std::size_t claim_options_at(Words words) noexcept;

/// Whether `entry`, from a stream command's reply, is a pending entry that has been deleted. Such
/// an entry has a null in place of its fields.
bool is_deleted_entry(std::string_view entry) noexcept;

}  // namespace kvferry::redis
