// Finds the known word that is nearest to a misspelt one, for "did you mean" hints.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace kvferry::config {

/// The largest edit distance at which a word counts as misspelt.
inline constexpr std::size_t kSuggestDistanceMax = 2;

/// Returns the number of insertions, deletions, replacements and swaps of neighbours that turn
/// `left` into `right`, capped at kSuggestDistanceMax + 1.
std::size_t edit_distance(std::string_view left, std::string_view right);

/// Returns the nearest of `words` within kSuggestDistanceMax of `text`, or an empty text. A tie
/// goes to a word of the same length, and then to the first. A word must also share more than half
/// of its characters, or every short word would match.
/// The result is one of the views in `words`, and is valid as long as that word.
std::string_view suggest(std::string_view text, std::span<const std::string_view> words);

}  // namespace kvferry::config
