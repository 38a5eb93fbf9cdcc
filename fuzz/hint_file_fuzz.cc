// Hint files: writing what the parser has accepted gives the sound part of the input again, and
// any peer name gives a plain file name.
//
// If byte 0 is odd, the CRCs of the file that follows are corrected first, since no mutation finds
// them.
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "ring/hints/hint_format.h"

namespace kvferry::convergence {
namespace {

using fuzz::require;

constexpr std::size_t kPreambleBytes = 12;
constexpr std::size_t kFrameHeadBytes = 8;

void correct_crcs(std::string& file) {
  for (std::size_t offset = kPreambleBytes; offset + kFrameHeadBytes <= file.size();) {
    std::uint32_t length = 0;
    std::memcpy(&length, &file[offset + sizeof(std::uint32_t)], sizeof(length));
    std::string frame = file.substr(offset, kFrameHeadBytes + length);
    if (frame.size() != kFrameHeadBytes + length) {
      return;
    }
    seal_hints(frame);
    file.replace(offset, frame.size(), frame);
    offset += frame.size();
  }
}

void check_file(std::string_view bytes) {
  const HintFile file = parse_hint_file(bytes);
  require(fuzz::is_inside(file.peer, bytes) && fuzz::is_inside(file.entries, bytes));
  if (file.sound_bytes == 0) {
    require(file.state != HintFile::State::Sound && file.entries.empty());
    return;
  }
  require((file.state == HintFile::State::Sound) == (file.sound_bytes == bytes.size()));
  std::string entries;
  while (entries.size() < file.entries.size()) {
    pack_hint(first_hint(file.entries.substr(entries.size())), entries);
  }
  seal_hints(entries);
  require(hint_file_header(file.peer) + entries == bytes.substr(0, file.sound_bytes));
}

void check_name(std::string_view text) {
  const std::uint64_t number = hint_file_number(text).value_or(text.size());
  const std::string name = hint_file_name(text, number);
  require(hint_file_number(name) == number && name.size() <= 255 &&
          name.find('/') == std::string::npos);
}

}  // namespace
}  // namespace kvferry::convergence

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  std::string bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  if (data[0] % 2 == 1) {
    kvferry::convergence::correct_crcs(bytes);
  }
  kvferry::convergence::check_file(bytes);
  kvferry::convergence::check_name(bytes);
  return 0;
}
