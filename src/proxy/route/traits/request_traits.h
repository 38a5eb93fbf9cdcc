// A RequestTrait is a property of a request that a route cannot ignore. A request without any is
// plain: its effect and its reply depend only on the keys that it names.
//
// Source:  The columns `traits`, `flags` and `key_rule` of commands.csv.
// Threads: The functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/request/redis_command_or_block.h"
#include "core/request/route_request.h"

namespace kvferry::route {

/// route_table.cc describes each of these.
enum class RequestTrait : std::uint8_t {
  Chance,
  Blocks,
  Watch,
  Cursor,
  Script,
  Cas,
  NamesKeys,
  HiddenKeys,
  OtherDatabase,
  Listing,
  Census,
  Flush,
  Channel,
  NoKey,
};
inline constexpr std::size_t kRequestTraits = static_cast<std::size_t>(RequestTrait::NoKey) + 1;

/// A set of traits. Bit n stands for the trait with the number n.
using RequestTraits = std::uint32_t;

constexpr RequestTraits bit_of(RequestTrait trait) noexcept {
  return RequestTraits{1} << static_cast<unsigned>(trait);
}

/// A request with one of these may reach other databases than its connection's.
inline constexpr RequestTraits kCrossingTraits =
    bit_of(RequestTrait::OtherDatabase) | bit_of(RequestTrait::Flush);

/// The result lacks Blocks and Watch, because a session asks for a pin for those requests.
RequestTraits traits_of(const redis::Request& request) noexcept;
/// A transaction has the traits of all its commands.
RequestTraits traits_of(const request::RedisCommandOrBlock& ask);
RequestTraits traits_of(const request::RouteRequest& request);
/// Returns the traits of a request for which a session asks for a pin.
RequestTraits traits_of(const redis::Request& request, call::PinUse use) noexcept;

}  // namespace kvferry::route
