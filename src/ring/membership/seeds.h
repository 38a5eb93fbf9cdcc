// Seeds: the nodes that a node is told of before it has heard of any, and the texts that tell them.
//
//   simple_provider    `dyn_seeds` of the configuration, one seed an item
//   florida_provider   an HTTP service; the body of its answer is a seed list
//   dns_provider       TXT records that make a seed list together
//   file_provider      a file with a seed, or a seed list, a line
//   etcd_provider      keys in etcd, a seed each
//
// A seed list is seeds with "|" between them. Fetching is the business of the room `discovery`.
//
// Source:    the providers of Netflix Dynomite. TXT answers of several strings or records count
//            whole here; there only the first string of the last record does.
// Errors:    say which seed is wrong, and why. One bad seed refuses the whole text.
// Threads:   values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

/// Seeds of one text.
inline constexpr std::size_t kSeedsMax = 10'000;
/// Bytes of one text, before it is looked at.
inline constexpr std::size_t kSeedTextBytesMax = std::size_t{1} << 20;

struct Seed {
  std::string host;  // An IPv6 address is without brackets.
  std::uint16_t port = 0;
  std::string rack;
  std::string datacenter;
  std::vector<Token> tokens;
  std::string name;  // Empty unless it is written.

  friend bool operator==(const Seed&, const Seed&) = default;
};

/// "host:port:rack:dc:token[,token...] [name]", read from the right, so that a host may have
/// colons.
base::Result<Seed> parse_seed(std::string_view text);

/// Seeds with "|" between them. Empty ones are left out, an empty text has none.
base::Result<std::vector<Seed>> parse_seed_list(std::string_view text);

/// A seed list a line; "#" begins a comment. Errors name the line.
base::Result<std::vector<Seed>> parse_seed_file(std::string_view text);

enum class SeedProvider : std::uint8_t { Simple, Florida, Dns, File, Etcd };

/// The seed list that TXT records make: the strings of a record are one text, records are items.
std::string join_txt_records(std::span<const std::vector<std::string>> records);

}  // namespace kvferry::ring
