// Divides the large values of a backup into pieces, and tracks the pieces of each value in a file.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "ring/model/backup.h"

namespace kvferry::cli {

/// Whether the record is a whole key or its last piece, so that it counts as a key.
inline bool ends_value(const convergence::BackupKey& key) {
  return (key.encoding & convergence::kValueGoesOn) == 0;
}
inline bool is_piece(const convergence::BackupKey& key) {
  return (key.encoding & convergence::kPieceMarks) != 0;
}
inline bool is_large_value(const convergence::BackupKey& key) {
  return is_piece(key) || key.value.size() > 2 * convergence::kPieceBytes;
}

/// Returns encoded BackupKeys: the pieces of a large value that is whole, and otherwise the record.
std::vector<std::string> pieces_of(const convergence::BackupKey& key);

class OpenValues {
 public:
  struct Value {
    std::uint64_t number = 0;  // Counts the values that have begun.
    std::uint32_t index = 0;   // Of the present piece.
    std::uint64_t bytes = 0;
    std::vector<std::string> pieces{};
  };

  /// Adds a piece, and keeps its content if `keeps` is set. Returns null if its value has not
  /// begun. The result is valid until the next call.
  const Value* add(const convergence::BackupKey& piece, bool keeps);
  /// Returns the whole key after its last piece, as an encoded BackupKey. All must have been kept.
  std::string joined(const convergence::BackupKey& last) const;

 private:
  std::map<std::pair<std::uint16_t, std::string>, Value> values_;
  Value ended_;
  std::uint64_t count_ = 0;
};

}  // namespace kvferry::cli
