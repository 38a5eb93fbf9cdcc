// Digests by which processes can tell whether they place keys alike.
//
// A digest depends on where keys go, and not on the settings that send them there. It covers each
// server's exact share, and the servers of a fixed sample of keys. Processes of different releases
// compare their digests, so a change of this computation raises an alert during an upgrade.
//
// Threads: any, but these functions allocate, and take milliseconds.
#pragma once

#include <string>
#include <string_view>

#include "proxy/placement/moved_share.h"

namespace kvferry::placement {

/// Returns 16 hexadecimal digits. The hash is fast, so `text` must hold no secret.
std::string digest_of(std::string_view text);

std::string placement_digest(const KeyOwners& owners);

/// Covers the owner of every slot. Requires a placement from Placement::make_cluster().
std::string cluster_digest(const KeyOwners& owners);

}  // namespace kvferry::placement
