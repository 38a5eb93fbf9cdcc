// These pure functions split the text of ACL files and requests into rules.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::acl {

/// Whether `text` contains white space or NUL, which a word in an ACL file cannot contain.
bool has_blank(std::string_view text) noexcept;

/// Turns `words` into `rules`, joining the words between parentheses into one rule, as in "(+get
/// ~a)". Returns the word with an unclosed parenthesis, or an empty view if there is none.
/// The function appends to `rules`, even on failure. The result is one of the views in `words`.
std::string_view join_selectors(std::span<const std::string_view> words,
                                std::vector<std::string>& rules);

}  // namespace kvferry::acl
