#include "config/syntax/yaml_text.h"

#include <algorithm>
#include <fmt/format.h>

#include "core/base/check.h"
#include "core/base/json_text.h"
#include "core/base/text_file.h"

namespace kvferry::config {
namespace {

bool is_plain(char byte) {
  constexpr std::string_view kOtherBytes = "_./-:";
  return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
         (byte >= '0' && byte <= '9') || kOtherBytes.find(byte) != std::string_view::npos;
}

/// Appends one UTF-8 character as it must be written between double quotes. YAML refuses control
/// characters and folds line breaks, and the loader warns of characters that look like others.
void append_escaped(std::string& out, std::string_view character) {
  std::uint32_t code = static_cast<unsigned char>(character.front());
  if (character.size() > 1) {
    code &= 0x7fU >> character.size();
    for (const char byte : character.substr(1)) {
      code = (code << 6U) | (static_cast<unsigned char>(byte) & 0x3fU);
    }
  }
  const bool is_special = code == 0x2028 || code == 0x2029 || code == 0xfffe || code == 0xffff;
  if (code < 0x20 || (code >= 0x7f && code < 0xa0)) {
    out += fmt::format("\\x{:02x}", code);
  } else if (is_special || base::find_lookalike(character)) {
    out += fmt::format("\\u{:04x}", code);
  } else {
    out.append(code == '"' || code == '\\' ? "\\" : "").append(character);
  }
}

/// Puts `first` before the first line of a block, and two spaces before each further one.
std::string indent_block(std::string_view lines, std::string_view first) {
  std::string out;
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, lines.find('\n') + 1);
    KVF_CHECK(!line.empty());
    out.append(out.empty() ? first : "  ").append(line);
    lines.remove_prefix(line.size());
  }
  return out;
}

}  // namespace

YamlValue yaml_scalar(std::string_view text) {
  const bool is_bare = !text.empty() && std::all_of(text.begin(), text.end(), is_plain) &&
                       text.front() != '-' && text.front() != ':' && text.back() != ':';
  if (is_bare) {
    return yaml_plain(text);
  }
  std::string out = "\"";
  while (!text.empty()) {
    const std::size_t size = std::max<std::size_t>(base::utf8_character_bytes(text), 1);
    append_escaped(out, text.substr(0, size));
    text.remove_prefix(size);
  }
  out.push_back('"');
  return {.text = std::move(out)};
}

YamlValue yaml_plain(std::string_view text) {
  return {.text = std::string(text)};
}

YamlValue yaml_flow_list(const std::vector<YamlValue>& items) {
  std::string out;
  for (const YamlValue& item : items) {
    if (item.is_block) {
      return yaml_block_list(items);
    }
    out.append(out.empty() ? "" : ", ").append(item.text);
  }
  return {.text = fmt::format("[{}]", out)};
}

YamlValue yaml_flow_list(const std::vector<std::string>& scalars) {
  std::vector<YamlValue> items(scalars.size());
  std::ranges::transform(scalars, items.begin(), yaml_scalar);
  return yaml_flow_list(items);
}

YamlValue yaml_flow_mapping(const YamlEntries& entries) {
  std::string out;
  for (const auto& [key, value] : entries) {
    if (value.is_block) {
      return yaml_block_mapping(entries);
    }
    if (!value.text.empty()) {
      out += fmt::format("{}{}: {}", out.empty() ? "" : ", ", yaml_scalar(key).text, value.text);
    }
  }
  return {.text = fmt::format("{{{}}}", out)};
}

YamlValue yaml_block_list(const std::vector<YamlValue>& items) {
  YamlValue list{.is_block = true};
  for (const YamlValue& item : items) {
    list.text += indent_block(item.is_block ? item.text : item.text + "\n", "- ");
  }
  return list;
}

YamlValue yaml_block_mapping(const YamlEntries& entries) {
  YamlValue mapping{.is_block = true};
  for (const auto& [key, value] : entries) {
    if (!value.text.empty()) {
      mapping.text += yaml_scalar(key).text;
      mapping.text += value.is_block ? ":\n" + indent_block(value.text, "  ")
                                     : fmt::format(": {}\n", value.text);
    }
  }
  return mapping;
}

}  // namespace kvferry::config
