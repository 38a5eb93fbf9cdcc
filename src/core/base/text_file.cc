#include "core/base/text_file.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <fmt/format.h>
#include <iterator>
#include <utf8/unchecked.h>
#include <utility>

#include "core/base/whole_file.h"

namespace kvferry::base {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
constexpr std::string_view kUtf16LittleMark = "\xff\xfe";
constexpr std::string_view kUtf16BigMark = "\xfe\xff";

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

/// `bytes` follow the byte order mark. Returns nothing for an odd size or a lone surrogate.
std::optional<std::string> from_utf16(std::string_view bytes, std::endian order) {
  // The final NUL keeps the conversion from reading past a lone surrogate at the end.
  std::u16string units((bytes.size() / 2) + 1, u'\0');
  std::memcpy(units.data(), bytes.data(), bytes.size());
  if (order != std::endian::native) {
    std::ranges::transform(units, units.begin(), std::byteswap<char16_t>);
  }
  std::string text;
  utf8::unchecked::utf16to8(units.begin(), units.end(), std::back_inserter(text));
  // The library's checks throw, so the text is converted back instead.
  std::u16string again;
  if (bytes.size() % 2 == 0 && utf8::is_valid(text.begin(), text.end())) {
    utf8::unchecked::utf8to16(text.begin(), text.end(), std::back_inserter(again));
  }
  text.pop_back();
  return again == units ? std::optional(std::move(text)) : std::nullopt;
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
  if (bytes.starts_with(kUtf16LittleMark) || bytes.starts_with(kUtf16BigMark)) {
    const std::optional<std::string> text =
        from_utf16(bytes.substr(kUtf16BigMark.size()),
                   bytes.starts_with(kUtf16BigMark) ? std::endian::big : std::endian::little);
    if (!text) {
      return Error(ErrorCode::InvalidInput, "is damaged UTF-16; save it as UTF-8");
    }
    return with_lf_line_ends(*text, bare_cr);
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
