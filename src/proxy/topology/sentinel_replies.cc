#include "proxy/topology/sentinel_replies.h"

#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "proxy/placement/address_pattern.h"

namespace kvferry::topology {
namespace {

constexpr std::size_t kSentinelIdBytesMax = 64;

std::optional<ReportedAddress> reported_address(std::string_view host, std::string_view port) {
  const std::uint64_t number = base::to_number(port).value_or(0);
  if (!placement::is_valid_host(host) || number == 0 ||
      number > std::numeric_limits<std::uint16_t>::max()) {
    return std::nullopt;
  }
  return ReportedAddress{std::string(host), static_cast<std::uint16_t>(number)};
}

std::optional<ReportedAddress> address_of_entry(const ReplyValue& entry) {
  return reported_address(entry.field("ip").text, entry.field("port").text);
}

bool has_flag(const ReplyValue& entry, std::string_view flag) {
  std::string_view flags = entry.field("flags").text;
  while (!flags.empty()) {
    if (base::take_until(flags, ",") == flag) {
      return true;
    }
  }
  return false;
}

std::string problem_of_entry(const ReplyValue& entry) {
  if (has_flag(entry, "s_down") || has_flag(entry, "o_down") || has_flag(entry, "disconnected")) {
    return "the Sentinels cannot reach it";
  }
  return entry.field("role-reported").text == "master" ? "it is not a replica" : "";
}

std::vector<ReportedReplica> replicas_of_list(const ReplyValue& list) {
  std::vector<ReportedReplica> replicas;
  for (const ReplyValue& entry : list.items) {
    auto address = address_of_entry(entry);
    if (address && entry.field("replica-announced").text != "0") {
      const bool is_link_up = entry.field("master-link-status").text == "ok";
      replicas.push_back({std::move(*address), problem_of_entry(entry),
                          is_link_up ? "" : "its link to the primary is down"});
    }
  }
  std::ranges::sort(replicas, {}, [](const ReportedReplica& one) {
    return std::tie(one.problem, one.suspicion, one.address.host, one.address.port);
  });
  replicas.resize(std::min(replicas.size(), kSentinelReplicasMax));
  return replicas;
}

}  // namespace

std::vector<std::vector<std::string_view>> master_commands(std::string_view name) {
  // The epoch is read before the address, so that an old address never comes with a new epoch.
  // MASTER itself reports the old address until the failover has reconfigured all replicas.
  return {{"SENTINEL", "MASTER", name},
          {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name},
          {"SENTINEL", "REPLICAS", name},
          {"SENTINEL", "SENTINELS", name}};
}

base::Result<MasterReport> parse_master_report(
    std::span<const ReplyValue, kMasterCommandCount> replies) {
  const ReplyValue& master = replies[0];
  const ReplyValue& address = replies[1];
  if (address.kind == ReplyValue::Kind::Null) {
    return base::Error(base::ErrorCode::NotFound, "it monitors no master of that name");
  }
  if (address.is_error() || master.is_error()) {
    const std::string& error = address.is_error() ? address.text : master.text;
    return bad_answer(error.starts_with("ERR unknown command")
                          ? "it is not a Sentinel"
                          : "it answered SENTINEL with " + excerpt(error));
  }
  auto primary = reported_address(address.item(0).text, address.item(1).text);
  const auto epoch = master.field("config-epoch").number();
  if (!primary || !epoch) {
    return bad_answer("it reports no valid address and config-epoch for the primary");
  }
  MasterReport report;
  report.primary = std::move(*primary);
  report.epoch = *epoch;
  report.is_failing = has_flag(master, "s_down") || has_flag(master, "failover_in_progress");
  report.replicas = replicas_of_list(replies[2]);
  for (const ReplyValue& entry : replies[3].items) {
    auto peer = address_of_entry(entry);
    if (peer && report.sentinels.size() < kSentinelsMax) {
      report.sentinels.push_back(
          {std::move(*peer), entry.field("runid").text.substr(0, kSentinelIdBytesMax)});
    }
  }
  return report;
}

std::optional<MasterSwitch> parse_master_switch(std::string_view payload) {
  const std::string_view name = base::take_until(payload, " ");
  const auto take_address = [&payload] {
    const std::string_view host = base::take_until(payload, " ");
    return reported_address(host, base::take_until(payload, " "));
  };
  auto from = take_address();
  auto to = take_address();
  if (!from || !to || !payload.empty()) {
    return std::nullopt;
  }
  return MasterSwitch{std::string(name), std::move(*from), std::move(*to)};
}

std::string_view master_of_event(std::string_view payload) {
  // The payload is "master NAME IP PORT", or "TYPE NAME IP PORT @ MASTER IP PORT".
  constexpr std::string_view kSeparator = " @ ";
  if (const std::size_t at = payload.find(kSeparator); at != std::string_view::npos) {
    payload.remove_prefix(at + kSeparator.size());
  } else {
    base::take_until(payload, " ");
  }
  return base::take_until(payload, " ");
}

}  // namespace kvferry::topology
