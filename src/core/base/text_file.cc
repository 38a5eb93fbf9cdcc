#include "core/base/text_file.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <fmt/format.h>
#include <utility>

#include "core/base/whole_file.h"

namespace kvferry::base {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
constexpr std::string_view kUtf16LittleMark = "\xff\xfe";
constexpr std::string_view kUtf16BigMark = "\xfe\xff";
constexpr std::string_view kUtf32LittleMark("\xff\xfe\0\0", 4);
constexpr std::string_view kUtf32BigMark("\0\0\xfe\xff", 4);

struct LookalikeKind {
  std::string_view bytes;
  std::string_view name;
};
constexpr LookalikeKind kLookalikes[] = {
    {"\u00a0", "a no-break space (U+00A0)"},
    {"\u00ad", "a soft hyphen (U+00AD)"},
    {"\u2002", "an en space (U+2002)"},
    {"\u2003", "an em space (U+2003)"},
    {"\u2007", "a figure space (U+2007)"},
    {"\u2009", "a thin space (U+2009)"},
    {"\u200b", "a zero-width space (U+200B)"},
    {"\u2013", "an en dash (U+2013)"},
    {"\u2018", "a typographic quote (U+2018)"},
    {"\u2019", "a typographic quote (U+2019)"},
    {"\u201c", "a typographic quote (U+201C)"},
    {"\u201d", "a typographic quote (U+201D)"},
    {"\u202f", "a narrow no-break space (U+202F)"},
    {"\u2060", "a word joiner (U+2060)"},
    {"\u3000", "an ideographic space (U+3000)"},
    {kUtf8Mark, "a byte order mark (U+FEFF)"},
};

Error encoding_error(std::string_view encoding) {
  return {ErrorCode::InvalidInput, fmt::format("is {}; save it as UTF-8", encoding)};
}

void append_utf8(std::string& out, std::uint32_t code) {
  if (code < 0x80) {
    out.push_back(static_cast<char>(code));
    return;
  }
  constexpr std::array<std::uint32_t, 4> kLeads = {0, 0xc0, 0xe0, 0xf0};
  std::uint32_t rest = 1U + (code >= 0x800 ? 1U : 0U) + (code >= 0x10000 ? 1U : 0U);
  out.push_back(static_cast<char>(kLeads[rest] | (code >> (6 * rest))));
  while (rest-- != 0) {
    out.push_back(static_cast<char>(0x80U | ((code >> (6 * rest)) & 0x3fU)));
  }
}

/// `bytes` follow the byte order mark. Returns nothing for an odd size or a lone surrogate.
std::optional<std::string> from_utf16(std::string_view bytes, bool is_big_endian) {
  if (bytes.size() % 2 != 0) {
    return std::nullopt;
  }
  std::string out;
  std::uint32_t high = 0;  // The first half of a surrogate pair.
  for (std::size_t at = 0; at < bytes.size(); at += 2) {
    const std::uint32_t first = static_cast<unsigned char>(bytes[at]);
    const std::uint32_t second = static_cast<unsigned char>(bytes[at + 1]);
    const std::uint32_t unit = is_big_endian ? (first << 8U) | second : (second << 8U) | first;
    const bool is_low = (unit & 0xfc00U) == 0xdc00U;
    if (is_low != (high != 0)) {
      return std::nullopt;
    }
    if (is_low) {
      append_utf8(out, 0x10000U + ((std::exchange(high, 0) & 0x3ffU) << 10U) + (unit & 0x3ffU));
    } else if ((unit & 0xfc00U) == 0xd800U) {
      high = unit;
    } else {
      append_utf8(out, unit);
    }
  }
  return high == 0 ? std::optional(std::move(out)) : std::nullopt;
}

/// ASCII text in UTF-16 has a NUL in every second byte. Four characters are enough to tell.
bool looks_like_utf16(std::string_view bytes) {
  constexpr std::size_t kProbeBytes = 8;
  if (bytes.size() < kProbeBytes) {
    return false;
  }
  const std::size_t nul_parity = bytes.front() == '\0' ? 0 : 1;
  for (std::size_t at = 0; at < kProbeBytes; ++at) {
    if ((bytes[at] == '\0') != (at % 2 == nul_parity)) {
      return false;
    }
  }
  return true;
}

std::string with_lf_line_ends(std::string_view text, BareCr bare_cr) {
  std::string out;
  out.reserve(text.size());
  for (const char byte : text) {
    while (byte == '\n' && out.ends_with('\r')) {
      out.pop_back();
    }
    out.push_back(byte);
  }
  if (bare_cr == BareCr::EndsLine) {
    std::ranges::replace(out, '\r', '\n');
  }
  return out;
}

}  // namespace

Result<std::string> decode_text(std::string_view bytes, BareCr bare_cr) {
  if (bytes.starts_with(kUtf32LittleMark) || bytes.starts_with(kUtf32BigMark)) {
    return encoding_error("UTF-32");
  }
  if (bytes.starts_with(kUtf16LittleMark) || bytes.starts_with(kUtf16BigMark)) {
    const std::optional<std::string> text =
        from_utf16(bytes.substr(kUtf16BigMark.size()), bytes.starts_with(kUtf16BigMark));
    if (!text) {
      return encoding_error("damaged UTF-16");
    }
    return with_lf_line_ends(*text, bare_cr);
  }
  if (looks_like_utf16(bytes)) {
    return encoding_error("UTF-16 without a byte order mark");
  }
  while (bytes.starts_with(kUtf8Mark)) {
    bytes.remove_prefix(kUtf8Mark.size());
  }
  return with_lf_line_ends(bytes, bare_cr);
}

Result<std::string> read_text_file(const std::string& path, std::size_t bytes_max, BareCr bare_cr) {
  const std::string failure = fmt::format("cannot read '{}'", path);
  const Result<std::string> bytes = read_whole_file(path, bytes_max);
  if (!bytes) {
    return bytes.error();
  }
  Result<std::string> text = decode_text(*bytes, bare_cr);
  if (!text) {
    return Error(text.error().code(), fmt::format("{}: the file {}", failure, text.error().text()));
  }
  return text;
}

std::optional<Lookalike> find_lookalike(std::string_view text) noexcept {
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (static_cast<unsigned char>(text[at]) < 0x80) {
      continue;
    }
    for (const LookalikeKind& kind : kLookalikes) {
      if (text.substr(at).starts_with(kind.bytes)) {
        return Lookalike{.offset = at, .name = kind.name};
      }
    }
  }
  return std::nullopt;
}

}  // namespace kvferry::base
