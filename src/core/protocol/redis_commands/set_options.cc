#include "core/protocol/redis_commands/set_options.h"

#include "core/protocol/resp/words.h"

namespace kvferry::redis {
namespace {

using resp::is_word;

std::optional<ExpiryForm> expiry_form_of(std::string_view word) noexcept {
  const bool is_in_seconds = is_word(word, "ex") || is_word(word, "exat");
  if (!is_in_seconds && !is_word(word, "px") && !is_word(word, "pxat")) {
    return std::nullopt;
  }
  return ExpiryForm{.is_in_seconds = is_in_seconds, .is_relative = word.size() == 2};
}

bool is_comparison(std::string_view word) noexcept {
  return is_word(word, "ifeq") || is_word(word, "ifne") || is_word(word, "ifdeq") ||
         is_word(word, "ifdne");
}

/// Returns false if `word` is no option without a value.
bool read_set_flag(std::string_view word, SetOptions& options) noexcept {
  if (is_word(word, "nx")) {
    options.if_absent = true;
  } else if (is_word(word, "xx")) {
    options.if_present = true;
  } else if (is_word(word, "get")) {
    options.returns_old = true;
  } else if (is_word(word, "keepttl")) {
    options.keeps_expiry = true;
  } else if (is_word(word, "persist")) {
    options.persists = true;
  } else {
    return false;
  }
  return true;
}

}  // namespace

SetOptions read_options_from(std::span<const std::string_view> words, std::size_t first) noexcept {
  SetOptions options;
  for (std::size_t at = first; at < words.size(); ++at) {
    const bool has_value = at + 1 < words.size();
    if (const std::optional<ExpiryForm> form = expiry_form_of(words[at]); form && has_value) {
      options.is_malformed |= options.form && options.form != form;
      options.form = form;
      options.expiry_at = static_cast<std::uint32_t>(++at);
    } else if (has_value && is_comparison(words[at])) {
      options.compares_value = true;
      ++at;
    } else {
      options.is_malformed |= !read_set_flag(words[at], options);
    }
  }
  const bool is_getex = first == 2;
  options.is_malformed |=
      (is_getex ? options.reads_key() || options.keeps_expiry : options.persists) ||
      (options.if_absent && options.if_present) ||
      (options.form && (options.keeps_expiry || options.persists));
  return options;
}

}  // namespace kvferry::redis
