// What a client asks about the keys of a database, and the pages in which one store answers.
//
// Threads: plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace kvferry::convergence {

struct KeyQuery {
  enum class Kind : std::uint8_t {
    Scan,
    Elements,  // HSCAN, SSCAN or ZSCAN.
    Count,
    Random,
    // The coordinator turns the following kinds into scans.
    Keys,
    Flush,
  };

  Kind kind = Kind::Scan;
  std::uint32_t database = 0;
  std::uint64_t cursor = 0;  // With Random, any number, which chooses among a store's servers.
  /// The words of a scan command, without the cursor. For Elements, the second one is the key.
  std::vector<std::string> words{};

  /// Returns the number of words before the cursor.
  std::size_t cursor_at() const noexcept { return kind == Kind::Elements ? 2 : 1; }
  static auto fields(auto& self) {
    return std::tie(self.kind, self.database, self.cursor, self.words);
  }
};

/// A page of a walk over a whole database has about this many keys.
inline constexpr std::size_t kWalkPageKeys = 1024;

inline KeyQuery whole_walk(KeyQuery::Kind kind, std::uint32_t database,
                           std::string_view pattern = "*") {
  return {.kind = kind,
          .database = database,
          .words = {"SCAN", "MATCH", std::string(pattern), "COUNT", std::to_string(kWalkPageKeys)}};
}

struct KeyPage {
  std::string error{};               // The store's reply, if it has refused the command.
  std::uint64_t cursor = 0;          // It is 0 after the last page.
  std::uint64_t count = 0;           // Only for Count.
  std::vector<std::string> words{};  // Plain keys, or elements.

  static auto fields(auto& self) {
    return std::tie(self.error, self.cursor, self.count, self.words);
  }
};

/// The numbered databases that some stores can all hold.
struct DatabaseLimits {
  std::uint32_t count = 0;                // It is 0 while no store has opened.
  std::vector<std::uint32_t> reserved{};  // These hold versions.

  void intersect(const DatabaseLimits& other) {
    count = count == 0 || (other.count != 0 && other.count < count) ? other.count : count;
    reserved.insert(reserved.end(), other.reserved.begin(), other.reserved.end());
  }
  static auto fields(auto& self) { return std::tie(self.count, self.reserved); }
  friend bool operator==(const DatabaseLimits&, const DatabaseLimits&) = default;
};

}  // namespace kvferry::convergence
