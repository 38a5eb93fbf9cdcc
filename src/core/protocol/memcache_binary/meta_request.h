// compose_text_request() translates a binary request into the text protocol, which the rest of
// kvferry executes. README.md has the table of translations.
//
// Lifetime:  The resulting request points into `text`, which the caller must keep.
// Threads:   The function is pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "core/protocol/memcache/request.h"
#include "core/protocol/memcache_binary/request.h"

namespace kvferry::memcache_binary {

/// The form of a key to which the limit of 250 bytes applies.
enum class KeyLimit : std::uint8_t {
  Wire,     // The key on the line, even if it is base64, as in memcached.
  Decoded,  // The decoded key, as in the embedded store.
};

/// Writes the line for `packet` and its value, if complete, to `text`, and describes them in
/// `made`. `packet` must be a flush, or have a key and be neither stat nor SASL. Returns false if
/// the key is too long for a line, so that the request cannot run.
/// On success it replaces the previous contents of `text` and `made`.
[[nodiscard]] bool compose_text_request(const Request& packet, KeyLimit limit, std::string& text,
                                        memcache::Request& made);

}  // namespace kvferry::memcache_binary
