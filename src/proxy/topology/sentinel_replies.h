// Parses what a Sentinel reports about one master.
//
// Source:  redis.io, "High availability with Redis Sentinel".
// Threads: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "proxy/topology/reply_value.h"

namespace kvferry::topology {

inline constexpr std::size_t kSentinelsMax = 32;
/// Sentinels never forget a replica, so their lists grow. Usable replicas are kept first.
inline constexpr std::size_t kSentinelReplicasMax = 128;

/// An address as a Sentinel spells it, before any rewrite.
struct ReportedAddress {
  std::string host;
  std::uint16_t port = 0;

  friend bool operator==(const ReportedAddress&, const ReportedAddress&) = default;
};

struct ReportedReplica {
  ReportedAddress address;
  // These are as in Replica.
  std::string problem;
  std::string suspicion;
};

struct ReportedSentinel {
  ReportedAddress address;
  std::string id;
};

struct MasterReport {
  ReportedAddress primary;
  std::uint64_t epoch = 0;  // Each failover raises it.
  bool is_failing = false;  // The primary is down, or a failover is under way.
  std::vector<ReportedReplica> replicas;
  std::vector<ReportedSentinel> sentinels;
};

inline constexpr std::size_t kMasterCommandCount = 4;
/// Returns the commands that ask about master `name`. They point into `name`.
std::vector<std::vector<std::string_view>> master_commands(std::string_view name);
/// `replies` answer master_commands(). The error is NotFound if the Sentinel has no such master.
base::Result<MasterReport> parse_master_report(
    std::span<const ReplyValue, kMasterCommandCount> replies);

struct MasterSwitch {
  std::string name;
  ReportedAddress from;
  ReportedAddress to;
};

/// Parses the payload of +switch-master.
std::optional<MasterSwitch> parse_master_switch(std::string_view payload);

/// Returns the name of the master that the payload of another event concerns.
/// The result points into `payload`.
std::string_view master_of_event(std::string_view payload);

}  // namespace kvferry::topology
