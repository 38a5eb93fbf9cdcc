#include "cli/explain/key_explainer.h"

#include <fmt/format.h>

#include "base/json_text.h"

namespace kvferry::cli {

std::string to_hex(std::string_view bytes) {
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const char byte : bytes) {
    out += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  }
  return out;
}

std::string shown(std::string_view bytes) {
  std::string out;
  base::append_json_string(out, bytes);
  return out;
}

}  // namespace kvferry::cli
