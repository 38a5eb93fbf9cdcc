// Delete logs: packing the accepted records gives their part of the input again, and a record with
// any key is either left out or parsed back whole.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "proxy/backend/deletes/delete_format.h"

namespace kvferry::backend {
namespace {

using fuzz::require;

void check_file(std::string_view bytes) {
  const bool is_later = is_later_delete_format(bytes);
  if (bytes.starts_with(kDeleteLogHeader)) {
    require(!is_later);
    bytes.remove_prefix(kDeleteLogHeader.size());
  }
  const ParsedDeletes parsed = parse_deletes(bytes);
  std::string packed;
  for (const DeleteRecord& record : parsed.records) {
    require(record.is_valid() && fuzz::is_inside(record.key, bytes));
    pack_delete(record, packed);
  }
  require(packed == bytes.substr(0, parsed.size_bytes));
}

/// No mutation finds a CRC, so the input also serves as the fields of a record.
void check_record(std::string_view fields) {
  const DeleteRecord record{.kind = static_cast<DeleteRecord::Kind>(fields[0]),
                            .database = static_cast<std::uint8_t>(fields[1]),
                            .key = fields.substr(2)};
  std::string packed;
  pack_delete(record, packed);
  require(packed.empty() != record.is_valid());
  if (record.is_valid()) {
    require(parse_deletes(packed).records == std::vector{record});
    check_file(packed + std::string(fields));
    packed.pop_back();
    require(parse_deletes(packed).records.empty());
  }
}

}  // namespace
}  // namespace kvferry::backend

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  kvferry::backend::check_file(bytes);
  if (size >= 2) {
    kvferry::backend::check_record(bytes);
  }
  return 0;
}
