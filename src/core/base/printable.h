// printable() makes a user's text safe for a line of a reply or a report.
//
// Threads: any.
#pragma once

#include <string>
#include <string_view>

namespace kvferry::base {

/// Returns true for the ASCII control characters, and for U+0080 to U+009F in UTF-8, which some
/// terminals obey as well. `character` is one UTF-8 character, or one byte of invalid UTF-8.
bool is_control_character(std::string_view character) noexcept;

/// Returns `text` with \xNN in place of each byte of a control character, and of each of the ASCII
/// `separators`. The result can therefore neither end its line nor its field.
std::string printable(std::string_view text, std::string_view separators = {});
/// The same for a terminal. It also escapes the bytes that are not UTF-8, which a terminal with
/// another encoding may take for control characters.
std::string terminal_safe(std::string_view text);

}  // namespace kvferry::base
