// Compares two placements by the servers that they give to the same keys.
//
// The shares are estimated from a fixed sample of keys, so equal inputs give equal results, and
// placements that agree give exactly 0.
//
// Threads: any, but these functions allocate, and take milliseconds.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/base/result.h"
#include "proxy/placement/placement.h"

namespace kvferry::placement {

/// A placement, and the servers that its indexes stand for.
struct KeyOwners {
  std::shared_ptr<const Placement> placement{};
  /// One text for each index. Equal texts mean the same server, also in another KeyOwners.
  std::vector<std::string> servers{};
  std::string hash_tag{};
};

/// Returns host:port, or the path of a Unix socket. Keys lie at an address, so a server that gets
/// another name stays, and a name that gets another address is another server.
std::string identity_of(const ServerOptions& server);

/// Places keys on all of `servers`, which identity_of() tells apart. It fails if Placement::make()
/// does.
base::Result<KeyOwners> key_owners(const PlacementOptions& options,
                                   const std::vector<ServerOptions>& servers);

/// Fractions of the keys, from 0 to 1.
struct MovedShare {
  double moved = 0;  // These keys get another server.
  double from_staying =
      0;  // These leave a server that both placements have. It is part of `moved`.
  /// If empty, the fractions are of the keys without a hash tag. If only keys of a certain form
  /// leave a server that stays, this is a pattern such as "*{*}*", and the fractions are of those.
  std::string pattern{};
};

/// No key moves between two random distributions, because there a key has no server.
MovedShare moved_share(const KeyOwners& before, const KeyOwners& after);

/// Returns a share as a text such as "33.4 %". A share above 0 is never rounded to "0 %".
std::string percent_text(double share);

/// Returns patterns for the keys of which a placement with `hash_tag` may hash only a part. Their
/// number does not depend on `hash_tag`.
std::vector<std::string> partly_hashed_patterns(const std::string& hash_tag);

/// Returns key `number` of the sample, in which other digits replace each '*' of `pattern`.
std::string sample_key(const std::string& pattern, std::uint32_t number);

}  // namespace kvferry::placement
