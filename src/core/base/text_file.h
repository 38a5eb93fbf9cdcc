// Reads the text files that people write: configurations, scripts, users, passwords and seeds.
//
// Editors save the same text in several ways. Every reader of such a file goes through
// read_text_file(), so parsers see one form only: no byte order mark, and lines that end in LF.
//
// Threads: any thread. read_text_file() blocks, so a worker must not call it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/result.h"

namespace kvferry::base {

/// The meaning of a CR without an LF behind it. A random password may contain one.
enum class BareCr : std::uint8_t { EndsLine, IsText };

/// Removes a UTF-8 byte order mark, converts UTF-16 with a byte order mark to UTF-8, and replaces
/// CRLF and CR with LF. All other bytes are kept, even if they are not UTF-8.
///
/// Errors: damaged UTF-16. The error text continues a sentence that begins with the file's name.
Result<std::string> decode_text(std::string_view bytes, BareCr bare_cr = BareCr::EndsLine);

/// Returns the decoded content of the file at `path`.
///
/// Errors: the file cannot be read or decoded, or has more than `bytes_max` bytes. The error names
/// the file and never quotes its content.
Result<std::string> read_text_file(const std::string& path, std::size_t bytes_max,
                                   BareCr bare_cr = BareCr::EndsLine);

/// A character that web pages and word processors put in place of a space or a quote, or that is
/// invisible. A parser treats it as part of a word.
struct Lookalike {
  std::size_t offset = 0;  // In bytes.
  std::string_view name;   // For example "a no-break space (U+00A0)".
};

/// Returns the first such character in `text`.
std::optional<Lookalike> find_lookalike(std::string_view text) noexcept;

}  // namespace kvferry::base
