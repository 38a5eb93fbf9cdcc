#include "core/request/held_request.h"

#include <algorithm>
#include <functional>

#include "core/base/line_end.h"

namespace kvferry::request {

void HeldRequest::keep() {
  if (is_redis()) {
    command_.keep();
    return;
  }
  const std::string_view line = memcache_.line;
  const auto is_in_line = [&](std::string_view part) {
    const std::less_equal<> is_ordered;
    return is_ordered(line.data(), part.data()) &&
           is_ordered(part.data() + part.size(), line.data() + line.size());
  };
  // Reserve everything first, so that no later append invalidates the views.
  text_.reserve(line.size() + memcache_.key.size() + memcache_.keys.size() +
                std::max<std::size_t>(memcache_.value.size(), memcache_.value_bytes) +
                memcache::kValueEndBytes);
  const auto copy = [&](std::string_view part) {
    const std::size_t begin = text_.size();
    return std::string_view(text_.append(part)).substr(begin);
  };
  const bool has_keys_in_line = is_in_line(memcache_.key) && is_in_line(memcache_.keys);
  for (std::string_view* const part : {&memcache_.key, &memcache_.keys}) {
    const char* const next_byte = text_.data() + text_.size();
    *part = has_keys_in_line
                ? std::string_view(next_byte + (part->data() - line.data()), part->size())
                : copy(*part);
  }
  memcache_.line = copy(line);
  memcache_.value = copy(memcache_.value);
  if (memcache_.has_complete_value && memcache::has_value(memcache_.command)) {
    text_.append(base::kLineEnd);
  }
}

bool HeldRequest::add_body(std::string_view bytes, bool is_last) {
  const auto begin = static_cast<std::size_t>(memcache_.value.data() - text_.data());
  const auto value_bytes = static_cast<std::size_t>(memcache_.value_bytes);
  const std::size_t end = begin + value_bytes + memcache::kValueEndBytes;
  text_.append(bytes.substr(0, end - text_.size()));
  if (!is_last) {
    return true;
  }
  memcache_.value = std::string_view(text_).substr(begin, value_bytes);
  memcache_.has_complete_value = true;
  return text_.size() == end && text_.ends_with(base::kLineEnd);
}

std::size_t HeldRequest::copied_bytes() const {
  return is_redis() ? redis().bytes().size() + command_.words().size_bytes()
                    : memcache_.line.size() + static_cast<std::size_t>(memcache_.value_bytes);
}

}  // namespace kvferry::request
