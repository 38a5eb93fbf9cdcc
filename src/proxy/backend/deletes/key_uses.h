// KeyUses lists the keys of a request, and what the request does with each.
//
// Lifetime: The keys are views into the request.
// Threads:  pure functions. They allocate, so a healthy pool does not call them.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/protocol/memcache/request.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/backend/deletes/delete_format.h"
#include "proxy/backend/options.h"

namespace kvferry::backend {

enum class KeyAccess : std::uint8_t {
  Read,       // It may also renew the expiry time, as memcached's gat does.
  Delete,     // It removes the value, whatever that is.
  Overwrite,  // It replaces the value, whatever that is.
  Update,     // Its effect depends on the old value.
  Take,       // A blocking pop. Where it finds an element, another request has written the key.
};

constexpr bool replaces_value(KeyAccess access) {
  return access != KeyAccess::Read && access != KeyAccess::Take;
}

struct KeyUse {
  DeleteRecord record;  // It has the request's own number for the database.
  KeyAccess access = KeyAccess::Read;
};

struct KeyUses {
  static KeyUses of(const memcache::Request& request);
  static KeyUses of(const redis::Request& request);
  static KeyUses of(const redis::Block& block);
  /// `bytes` are what `call` has written to a connection that is in `database`, or their start.
  static KeyUses of_sent(Protocol protocol, const call::Call& call, std::string_view bytes,
                         std::uint32_t database);

  std::vector<KeyUse> keys{};
  bool is_complete = true;  // False if a key may follow an argument that is still arriving.
};

/// Returns whether a server that has missed deletes may receive `call`.
bool passes_withheld(const call::Call& call);

}  // namespace kvferry::backend
