#include "proxy/front/error_counts.h"

#include <algorithm>

namespace kvferry::front {
namespace {

constexpr std::string_view kGeneral = "ERR";

bool is_word_byte(char byte) {
  return (byte >= 'A' && byte <= 'Z') || (byte >= 'a' && byte <= 'z') ||
         (byte >= '0' && byte <= '9') || byte == '_' || byte == '-';
}

}  // namespace

std::string_view error_kind(std::string_view reply) noexcept {
  // A blob error has its text after a length line.
  const bool is_long_form = reply.starts_with('!');
  const std::size_t begin = is_long_form ? reply.find('\n') : 0;
  if (begin >= reply.size()) {
    return kGeneral;
  }
  const std::string_view text = reply.substr(begin + 1);
  const std::string_view word = text.substr(0, text.find_first_of(" \r\n"));
  return word.empty() || !std::ranges::all_of(word, is_word_byte)
             ? kGeneral
             : word.substr(0, kErrorWordBytesMax);
}

void ErrorCounts::add(std::string_view reply) noexcept {
  const std::size_t count = count_.load(std::memory_order_relaxed);
  const bool is_full = count == kErrorKindsMax;
  std::string_view word = error_kind(reply);
  for (std::size_t i = 0; i < count; ++i) {
    if (word == std::string_view(kinds_[i].word.data(), kinds_[i].size)) {
      kinds_[i].count.add(1);
      return;
    }
  }
  if (is_full) {
    kinds_.back().count.add(1);  // The last entry counts kOtherErrors.
    return;
  }
  if (count + 1 == kErrorKindsMax) {
    word = kOtherErrors;
  }
  Kind& kind = kinds_[count];
  std::ranges::copy(word, kind.word.begin());
  kind.size = word.size();
  kind.count.add(1);
  count_.store(count + 1, std::memory_order_release);
}

}  // namespace kvferry::front
