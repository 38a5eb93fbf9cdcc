// Splits an inline request, as typed into telnet or sent by old scripts, into its arguments.
//
//   set "a key" 'it''s'     blanks separate; quotes may begin anywhere in a word, and end it
//   "\x41\n\"\\"            escapes, in double quotes; in single quotes only \'
//
// Source:    redis-server 7.0.
// Threads:   pure function.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::resp {

/// A word within the decoded bytes.
struct WordPlace {
  std::size_t begin;
  std::size_t size;
};

/// Appends the decoded words of `line`, which must have no line end, to `bytes`, and their
/// positions to `places`. Returns false if a quote is unclosed, or closes in the middle of a word.
bool read_inline_words(std::string_view line, std::string& bytes, std::vector<WordPlace>& places);

}  // namespace kvferry::resp
