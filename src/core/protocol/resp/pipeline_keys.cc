#include "core/protocol/resp/pipeline_keys.h"

#include "core/protocol/resp/short_request.h"

namespace kvferry::resp {

std::size_t peek_pipeline_keys(std::string_view bytes, std::span<std::string_view> keys) {
  std::size_t at = 0;
  for (std::size_t request = 0; request < keys.size(); ++request) {
    const std::size_t arg_count = take_short_head(bytes, '*', at);
    if (arg_count == 0) {
      return request;
    }
    keys[request] = {};
    for (std::size_t i = 0; i < arg_count; ++i) {
      const std::string_view arg = take_short_bulk(bytes, at);
      if (arg.empty()) {
        return request;
      }
      if (i == 1) {
        keys[request] = arg;
      }
    }
  }
  return keys.size();
}

}  // namespace kvferry::resp
