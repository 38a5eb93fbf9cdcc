#include "server/cli/explain/key_explainer.h"

#include <fmt/format.h>

#include "core/base/json_text.h"

namespace kvferry::cli {

std::string shown(std::string_view bytes) {
  std::string out;
  base::append_json_string(out, bytes);
  return out;
}

}  // namespace kvferry::cli
