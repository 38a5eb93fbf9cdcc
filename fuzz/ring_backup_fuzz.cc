// The file of a restore: any file ends in its last frame or an error, and each accepted value
// becomes commands.
//
// No mutation finds a checksum, so the input is also tried as one frame whose kind is byte 0.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "ring/model/backup.h"
#include "ring/model/batch.h"
#include "ring/stores/values.h"
#include "server/cli/backup/backup_file.h"
#include "server/cli/backup/staged_file.h"

namespace kvferry::cli {
namespace {

using fuzz::require;

void check_keys(std::string_view chunk) {
  convergence::BackupKey key;
  require(convergence::for_each_in(chunk, key, [&] {
    std::string commands;
    const auto encoding =
        static_cast<std::uint8_t>(key.encoding & ~unsigned{convergence::kPieceMarks});
    const convergence::Value value{.encoding = encoding, .bytes = std::string(key.value)};
    // A piece of a value may be empty.
    require(encoding == 0 || convergence::append_value_build(commands, key.key, value) != 0 ||
            encoding != key.encoding);
  }));
}

void check_file(std::string bytes) {
  const FilePtr file(fmemopen(bytes.data(), bytes.size(), "r"));
  BackupReader reader(file.get(), bytes.size());
  for (auto kind = reader.next(); kind; kind = reader.next()) {
    if (*kind == BackupFrame::End) {
      require(reader.offset_bytes() == bytes.size());
      return;
    }
    if (*kind == BackupFrame::Keys) {
      check_keys(reader.payload());
    }
  }
}

std::string sealed(std::string_view frame) {
  constexpr std::size_t kFramingBytesMax = 100;
  std::string bytes(frame.size() + kFramingBytesMax, '\0');
  const FilePtr file(fmemopen(bytes.data(), bytes.size(), "w"));
  BackupWriter writer(file.get(), "", {});
  writer.add(static_cast<BackupFrame>(frame.front()), frame.substr(1));
  require(writer.finish().has_value());
  return bytes.substr(0, writer.mark().bytes);
}

void check_source(const std::string& bytes) {
  check_file(bytes);
  check_file(sealed(bytes));
}

}  // namespace
}  // namespace kvferry::cli

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size != 0) {
    kvferry::cli::check_source(std::string(reinterpret_cast<const char*>(data), size));
  }
  return 0;
}
