// KeyEffect: refines memcache::effect_of() for routes that cache or share replies. They must also
// know whether a cached item can answer a read.
//
// Source:  memcached protocol.txt.
// Threads: Any.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "core/protocol/memcache/base64.h"
#include "core/protocol/memcache/meta_flags.h"
#include "core/protocol/memcache/request.h"
#include "core/request/route_request.h"

namespace kvferry::request {

enum class KeyEffect : std::uint8_t {
  Reads,    // Requests only the value, client flags, size or CAS value.
  Looks,    // Changes nothing, but needs the backend's metadata: times, hits, `me`.
  Changes,  // May change the item, its expiry or its marks. Unknown requests count too.
};

/// For an mg, `flags` must be the request's parsed flags.
KeyEffect key_effect_of(const memcache::Request& request,
                        const memcache::MetaFlags& flags) noexcept;
/// This overload parses the flags itself if it needs them.
KeyEffect key_effect_of(const memcache::Request& request) noexcept;

/// Returns whether the request, of either protocol, may change data.
bool may_change(const RouteRequest& request) noexcept;

using KeyBuffer = std::array<char, memcache::kDecodedKeyBytesMax>;

/// Returns the key as backends store it. A base64 key is decoded into `buffer`, so that both forms
/// name the same item. A key that cannot be decoded is returned unchanged.
/// The result points into `buffer` or into the request.
std::string_view plain_key(const memcache::Request& request, KeyBuffer& buffer) noexcept;

}  // namespace kvferry::request
