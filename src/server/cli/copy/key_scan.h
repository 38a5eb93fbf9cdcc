// KeyScan: lists the keys of one database of a side, page by page.
//
// As with SCAN, it returns every key that exists throughout, and may return a key twice.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/stores/resp_text.h"
#include "server/cli/copy/side.h"

namespace kvferry::cli {

class KeyScan {
 public:
  KeyScan(Side& side, std::uint16_t database) : side_(side), database_(database) {}

  /// Selects the database, and sets `keys` to the next page, which may be empty. Returns false at
  /// the end, and if the side has failed.
  bool next(std::vector<std::string>& keys) {
    if (node_ >= side_.node_count()) {
      return false;
    }
    side_.select(database_);
    const std::string reply = side_.call(node_, {"SCAN", cursor_, "COUNT", kPageKeys});
    convergence::ScanPage page = convergence::read_scan_reply(reply);
    if (page.outcome != convergence::StoreOutcome::Done) {
      side_.reject("SCAN", reply);
    }
    keys = std::move(page.keys);
    node_ += page.cursor.empty() ? 1U : 0U;
    cursor_ = page.cursor.empty() ? "0" : page.cursor;
    return side_.is_sound();
  }

 private:
  static constexpr std::string_view kPageKeys = "1000";

  Side& side_;
  std::uint16_t database_;
  std::size_t node_ = 0;
  std::string cursor_ = "0";
};

}  // namespace kvferry::cli
