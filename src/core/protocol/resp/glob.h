// Matches Redis's glob patterns, as in KEYS, PSUBSCRIBE and COMMAND LIST FILTERBY PATTERN.
//
//   *   any bytes        [abc] [a-z]   one of these bytes     \x   the byte x itself
//   ?   any one byte     [^a]          any other byte
//
// The time is at most the pattern's length times the text's, because only the last '*' backtracks.
//
// Source:  redis-server 7.0.
// Threads: a pure function.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::resp {

enum class LetterCase : std::uint8_t { Matters, Ignored };

/// Returns whether all of `text` matches `pattern`.
bool matches_glob(std::string_view pattern, std::string_view text,
                  LetterCase letter_case = LetterCase::Matters) noexcept;

}  // namespace kvferry::resp
