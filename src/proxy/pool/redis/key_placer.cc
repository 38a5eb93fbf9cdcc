#include "proxy/pool/redis/key_placer.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/learned_commands.h"
#include "proxy/placement/key_hash.h"

namespace kvferry::pool {

using redis::Block;
using redis::Request;
using redis::Routing;

namespace {

constexpr std::string_view kSeveralServersError =
    "ERR kvferry: a command for all servers cannot run inside a transaction, because the pool has "
    "several";
constexpr std::string_view kSortByError = "ERR BY option of SORT denied in Cluster mode.";
constexpr std::string_view kSortGetError = "ERR GET option of SORT denied in Cluster mode.";

}  // namespace

std::uint32_t KeyPlacer::first_up() const {
  for (std::uint32_t i = 0; i < kept_.primaries().size(); ++i) {
    if (!kept_.primaries()[i]->shared_health()->is_down()) {
      return i;
    }
  }
  // All are down. Try the first anyway, because the call may find it healthy again.
  return kept_.primaries().empty() ? placement::kNoServer : 0;
}

std::uint32_t KeyPlacer::next_up() {
  const auto count = static_cast<std::uint32_t>(kept_.primaries().size());
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint32_t index = next_keyless_++ % count;
    if (i + 1 == count || !kept_.primaries()[index]->shared_health()->is_down()) {
      return index;
    }
  }
  return placement::kNoServer;
}

std::string_view KeyPlacer::find_all_keys(const Request& request, redis::KeyOutcome& outcome) {
  outcome = redis::find_keys(request.command, request.args, request.arg_count, keys_);
  if (const std::string_view error = redis::key_error(request.command, outcome); !error.empty()) {
    return error;
  }
  if (request.command.key_rule == redis::KeyRule::Sort && request.is_complete()) {
    const redis::SortPatterns patterns = redis::find_sort_patterns(request.args);
    if (patterns.has_by || patterns.has_get) {
      return patterns.has_by ? kSortByError : kSortGetError;
    }
  }
  return {};
}

std::uint64_t KeyPlacer::group_of(std::string_view key, std::uint32_t shard) const {
  if (is_cluster()) {
    return placement::cluster_slot(key);
  }
  return kept_.options().redis.same_slot == backend::SameSlot::Strict
             ? std::hash<std::string_view>()(kept_.snapshot().placement->hashed_part(key))
             : shard;
}

std::uint32_t KeyPlacer::place_together(const Request& request) {
  const std::string_view first = request.args[keys_.all().front().index];
  const std::uint32_t index = place(first);
  for (const redis::KeyPlace& key : keys_.all().subspan(1)) {
    const std::string_view other = request.args[key.index];
    if (place(other) != index || group_of(other, index) != group_of(first, index)) {
      return kSeveral;
    }
  }
  return index;
}

std::string_view KeyPlacer::cross_slot_error(const Request& request) const {
  if (is_cluster() || !kept_.options().placement.hash_tag.empty()) {
    return kCrossSlotError;
  }
  const bool has_tag = std::ranges::any_of(keys_.all(), [&](const redis::KeyPlace& place) {
    const std::string_view key = request.args[place.index];
    return placement::hashed_part(key, "{}").size() != key.size();
  });
  return has_tag ? kCrossSlotWithoutTagsError : kCrossSlotError;
}

std::string_view KeyPlacer::join(const Request& request, call::BlockPlace& place) {
  const placement::Placement& placement = *kept_.snapshot().placement;
  place.is_sole_server = kept_.primaries().size() == 1;
  if (has_one_shard()) {
    return {};
  }
  if (request.command.routing == Routing::Broadcast && kept_.primaries().size() != 1) {
    return kSeveralServersError;
  }
  if (redis::needs_all_keys(request.command) && !is_cluster()) {
    return redis::kAllKeysError;
  }
  if (!placement.is_stable()) {
    return {};
  }
  redis::KeyOutcome outcome = redis::KeyOutcome::Found;
  if (const std::string_view error = find_all_keys(request, outcome); !error.empty()) {
    return error;
  }
  if (keys_.is_empty() && request.command.key_rule == redis::KeyRule::Script &&
      kept_.options().redis.keyless_scripts == backend::KeylessScripts::Refuse) {
    return kKeylessError;
  }
  const auto fits = [&](std::string_view key) {
    const std::uint32_t shard = this->place(key);
    const std::uint64_t slot = group_of(key, shard);
    if (!std::exchange(place.is_known, true)) {
      place.shard = shard;
      place.slot = slot;
    }
    return place.slot == slot;
  };
  // A cluster takes PUBLISH at any node, but a shard channel is placed as a key is.
  const bool has_channel =
      is_placed_by_channel(request) && (!is_cluster() || request.command.sole_key != 0);
  const bool fits_all = (!has_channel || fits(request.args[1])) &&
                        std::ranges::all_of(keys_.all(), [&](const redis::KeyPlace& key) {
                          return fits(request.args[key.index]);
                        });
  return fits_all ? std::string_view() : cross_slot_error(request);
}

std::string_view KeyPlacer::place_block(const Block& block, std::uint32_t& index) {
  if (has_one_shard()) {
    index = place({});
    return {};
  }
  // Check the commands again, because keys may have moved since they were queued.
  call::BlockPlace place;
  std::string_view error;
  redis::for_each_request(block, [&](const Request& request) {
    error = join(request, place);
    return error.empty();
  });
  if (!kept_.snapshot().placement->is_stable()) {
    index = this->place({});
  } else {
    index = place.is_known ? place.shard : first_up();
  }
  return error;
}

std::string_view KeyPlacer::place_pin(const Request& request, std::uint32_t& index) {
  if (has_one_shard() || !kept_.snapshot().placement->is_stable()) {
    index = place({});
    return {};
  }
  redis::KeyOutcome outcome = redis::KeyOutcome::Found;
  if (const std::string_view error = find_all_keys(request, outcome); !error.empty()) {
    return error;
  }
  const bool has_keys = outcome == redis::KeyOutcome::Found && !keys_.is_empty();
  // Without keys, any server can report the error.
  index = has_keys ? place_together(request) : first_up();
  return index == kSeveral ? cross_slot_error(request) : std::string_view();
}

}  // namespace kvferry::pool
