// Decoded text has no CRLF, and text that was converted from UTF-16 is valid UTF-8.
#include "core/base/text_file.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/json_text.h"
#include "fuzz/fuzz_support.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using kvferry::fuzz::require;
  const std::string bytes(data, data + size);
  const auto text = kvferry::base::decode_text(bytes);
  if (!text) {
    return 0;
  }
  require(text->find("\r\n") == std::string::npos);
  if (const auto lookalike = kvferry::base::find_lookalike(*text)) {
    require(lookalike->offset < text->size());
  }
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) {
    for (std::string_view rest = *text; !rest.empty();) {
      const std::size_t step = kvferry::base::utf8_character_bytes(rest);
      require(step != 0);
      rest.remove_prefix(step);
    }
  }
  return 0;
}
