// The records that a ring node keeps in a durable database, format 1.
//
//   "M", slot (8, little-endian)            a range's hard state, as the engine encoded it
//   "S"                                     kSavedStateFormat and a DiskHeader
//   "T"                                     empty; the trust record (see README.md)
//
// What the database keeps as the version of a key is the ring's version (16), and then the CAS
// value (8, little-endian) unless that is kInitialCas.
//
// The header's format byte also versions the other records.
//
// A segment is a range of key hashes. The trust record vouches for the version records.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "ring/stores/table/version_table.h"

namespace kvferry::convergence {

inline constexpr std::string_view kHardStateRecordPrefix = "M";
inline constexpr std::string_view kHeaderRecordKey = "S";
inline constexpr std::string_view kTrustRecordKey = "T";

struct DiskHeader {
  bool is_intact = false;          // Cleared by an opening that finds a loss, and set by a save.
  std::uint64_t directory_id = 0;  // A hash of file attributes that no copy shares; 0 if unknown.
  bool skips_fsync = false;        // Writes may have been acknowledged before they were synced.
  std::uint64_t mount_id = 0;      // A hash of the ids of the boot and the mount; 0 if unknown.
  std::string state{};

  static auto fields(auto& self) {
    return std::tie(self.is_intact, self.directory_id, self.skips_fsync, self.mount_id, self.state);
  }
};

std::string hard_state_record_key(std::uint64_t slot);

/// The expiry of `entry` is not stored, because the item has its exact one.
std::string pack_version_record(const TableEntry& entry);
/// Returns nothing if `bytes` are malformed.
std::optional<TableEntry> unpack_version_record(std::string_view bytes);

/// Replaces the content of `out` with pack_version_record().
void write_version_record(const TableEntry& entry, std::string& out);

}  // namespace kvferry::convergence
