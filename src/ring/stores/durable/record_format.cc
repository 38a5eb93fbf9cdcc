#include "ring/stores/durable/record_format.h"

#include <array>

#include "ring/model/codec.h"
#include "store/durable/layout.h"

namespace kvferry::convergence {

static_assert(kSegmentBits == 8 * durable::kSegmentBytes, "the database has the same segments");

std::string hard_state_record_key(std::uint64_t slot) {
  return std::string(kHardStateRecordPrefix) + encode(slot);
}

void write_version_record(const TableEntry& entry, std::string& out) {
  const std::array<char, kVersionBytes> version = pack_version(entry.version);
  out.assign(version.data(), version.size());
  if (entry.cas != kInitialCas) {
    Encoder(out).put(entry.cas);
  }
}

std::string pack_version_record(const TableEntry& entry) {
  std::string bytes;
  write_version_record(entry, bytes);
  return bytes;
}

std::optional<TableEntry> unpack_version_record(std::string_view bytes) {
  const std::optional<Version> version = unpack_version(bytes.substr(0, kVersionBytes));
  if (!version) {
    return std::nullopt;
  }
  TableEntry entry{.version = *version};
  if (bytes.size() > kVersionBytes && !decode(bytes.substr(kVersionBytes), entry.cas)) {
    return std::nullopt;
  }
  return entry;
}

}  // namespace kvferry::convergence
