#include "ring/model/node_status.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence {
namespace {

// A node ignores an element of Status::incarnations whose node id it does not know. Each of the
// following ids belongs to no real node, and its element carries one number in Stamp::time.
constexpr NodeId kLogPhaseId = 2;
constexpr NodeId kItemLimitId = 3;
// These two elements carry nothing, but release 0.8.0 expects them.
constexpr NodeId kFirstOfferId = 4;
constexpr NodeId kSecondOfferId = 5;
// The element with this id carries NodeStatus::store_format, and NodeStatus::protocol in its
// Stamp::origin.
constexpr NodeId kStoreFormatId = 6;
// A status has one element with this id for each flushed database. Stamp::origin is the database's
// number, and Stamp::time is the time of its last FLUSHDB.
constexpr NodeId kFlushStampId = 7;
// The element with this id carries the SettingsSummary in its Stamp::time. The lowest bit is
// `has_changed_files`, and the bits above it are `users_hash`.
constexpr NodeId kSettingsId = 8;
constexpr NodeId kSaveTimeId = 9;  // The element is absent if the time is 0.

/// A node that has switched to replicated logs flips this bit of the settings hash that it sends.
constexpr std::uint64_t kSwitchedBit = 1;

/// Moves the fact that `element` carries into `status`. Returns false for a real incarnation.
bool take_fact(NodeStatus& status, const Incarnation& element) {
  const std::uint64_t number = element.stamp.time;
  switch (element.node) {
    case kLogPhaseId:
      status.log_phase =
          static_cast<LogPhase>(std::min(number, static_cast<std::uint64_t>(LogPhase::On)));
      break;
    case kItemLimitId:
      status.item_bytes_max = number;
      break;
    case kStoreFormatId:
      status.store_format = number;
      status.protocol = element.stamp.origin;
      break;
    case kFlushStampId:
      status.flushes.push_back({.database = element.stamp.origin, .time = number});
      break;
    case kSettingsId:
      status.settings = {static_cast<std::uint16_t>(number >> 1U), (number & 1U) != 0};
      break;
    case kSaveTimeId:
      status.save_time_ms = static_cast<std::uint32_t>(number);
      break;
    default:
      return element.node == kFirstOfferId || element.node == kSecondOfferId;
  }
  return true;
}

}  // namespace

Status to_wire(NodeStatus status) {
  Status wire{.clock = status.clock,
              .unix_ms = status.unix_ms,
              .rules_hash = status.rules_hash ^ (status.has_switched() ? kSwitchedBit : 0),
              .roster_hash = status.members_hash,
              .ring_hash = status.ring_hash,
              .condition = status.condition,
              .is_store_ready = status.is_store_ready,
              .is_stopping = status.is_stopping,
              .is_full = status.is_full,
              .records = status.records,
              .state = std::move(status.state),
              .incarnations = std::move(status.incarnations),
              .log = std::move(status.log)};
  // NodeState::owner has a meaning only in the node's own store, so a status uses that field to
  // carry the ring's id.
  if (status.ring_id != 0) {
    wire.state.owner = status.ring_id;
  }
  if (wire.log) {
    wire.integrity = std::move(status.integrity);
    wire.placement = wire.integrity ? status.placement : std::nullopt;
    wire.transfer_status = wire.placement ? std::move(status.transfer_status) : std::nullopt;
    wire.load = wire.transfer_status ? status.load : std::nullopt;
  }
  wire.incarnations.insert(wire.incarnations.begin(),
                           {{.node = kItemLimitId, .stamp = {.time = status.item_bytes_max}},
                            {.node = kSecondOfferId},
                            {.node = kFirstOfferId}});
  wire.incarnations.push_back(
      {.node = kStoreFormatId, .stamp = {status.store_format, status.protocol}});
  for (const auto& [database, time] : status.flushes) {
    wire.incarnations.push_back({.node = kFlushStampId, .stamp = {time, database}});
  }
  if (const std::optional<SettingsSummary>& settings = status.settings) {
    const std::uint64_t number =
        (std::uint64_t{settings->users_hash} << 1U) | (settings->has_changed_files ? 1U : 0U);
    wire.incarnations.push_back({.node = kSettingsId, .stamp = {.time = number}});
  }
  if (status.save_time_ms != 0) {
    wire.incarnations.push_back({.node = kSaveTimeId, .stamp = {.time = status.save_time_ms}});
  }
  wire.incarnations.push_back(
      {.node = kLogPhaseId, .stamp = {.time = static_cast<std::uint64_t>(status.log_phase)}});
  return wire;
}

NodeStatus from_wire(Status wire) {
  NodeStatus status{.clock = wire.clock,
                    .unix_ms = wire.unix_ms,
                    .ring_id = wire.state.owner,
                    .members_hash = wire.roster_hash,
                    .ring_hash = wire.ring_hash,
                    .condition = wire.condition,
                    .is_store_ready = wire.is_store_ready,
                    .is_stopping = wire.is_stopping,
                    .is_full = wire.is_full,
                    .records = wire.records,
                    .state = std::move(wire.state),
                    .incarnations = std::move(wire.incarnations),
                    .log = std::move(wire.log),
                    .integrity = std::move(wire.integrity),
                    .placement = wire.placement,
                    .transfer_status = std::move(wire.transfer_status),
                    .load = wire.load};
  std::erase_if(status.incarnations,
                [&status](const Incarnation& one) { return take_fact(status, one); });
  status.rules_hash = wire.rules_hash ^ (status.has_switched() ? kSwitchedBit : 0);
  return status;
}

}  // namespace kvferry::convergence
