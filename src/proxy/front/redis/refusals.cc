#include "proxy/front/redis/refusals.h"

#include <algorithm>
#include <fmt/format.h>
#include <string_view>

#include "core/base/text.h"
#include "core/protocol/redis_commands/command_ids.h"

namespace kvferry::front {
namespace {

using redis::Id;

/// Turns "cluster|addslots" into "CLUSTER ADDSLOTS".
std::string capitals_of(std::string_view name) {
  std::string text(name);
  std::ranges::transform(text, text.begin(), base::to_upper);
  std::ranges::replace(text, '|', ' ');
  return text;
}

/// Returns what a store or a ring offers in place of `command`, or an empty text. It never advises
/// to send a command to a ring's store, because REPLICAOF or SHUTDOWN there stops the node.
std::string_view alternative_to(const redis::Command& command, const RespOptions& options) {
  switch (command.id) {
    case Id::Bgrewriteaof:
    case Id::Bgsave:
    case Id::Save:
      if (options.is_ring) {
        return "; kvferry ring backup writes a backup";
      }
      return options.is_durable ? "; its data is on disk, and the admin server's /backup copies it"
                                : "; --data-dir or the setting 'snapshot' keeps its data on disk";
    case Id::Failover:
    case Id::Psync:
    case Id::Replconf:
    case Id::Replicaof:
    case Id::Slaveof:
    case Id::Sync:
      return options.is_ring ? "; its nodes replicate and fail over by themselves"
                             : "; kvferry ring init sets up replication";
    case Id::Shutdown:
      return "; SIGTERM stops kvferry";
    default:
      return {};
  }
}

}  // namespace

std::string warning_about(const redis::StoreRefusal& refusal) {
  using Kind = redis::StoreRefusal::Kind;
  switch (refusal.kind) {
    case Kind::Database:
      return "refused a client's database, and a library that ignores this goes on in the wrong "
             "one or gets errors; configure a database that exists";
    case Kind::KeyLength:
      return "refused a key that is too long for the store; shorten the application's keys";
    case Kind::DataType:
      break;
  }
  return fmt::format(
      "refused a command that the store lacks, {}, because it holds only strings; for other types, "
      "use Redis servers, as kvferry ring init --store managed does",
      capitals_of(refusal.command));
}

std::string command_refusal(const redis::Command& command, const RespOptions& options) {
  std::string text = fmt::format("ERR kvferry: '{}' is refused by ", command.name);
  if (command.id == Id::Himport && (options.is_proxy() || options.is_ring)) {
    return text.append(options.is_ring ? "the ring" : "the proxy")
        .append(", whose clients share their connections to the servers; use HSET");
  }
  if (!options.is_proxy()) {
    return text.append(options.is_ring ? "the ring" : "the store")
        .append(alternative_to(command, options));
  }
  text.append("the proxy");
  if (options.has_servers && command.routing == redis::Routing::Refused) {
    text.append("; operators may use KVFERRY BACKEND <label> ").append(capitals_of(command.name));
  }
  return text;
}

std::string request_size_refusal(std::uint64_t request_bytes, const RespOptions& options) {
  return fmt::format(
      "ERR kvferry: the request exceeds this listener's size limit: it has at least {} bytes, and "
      "may have {} ({})",
      request_bytes, options.gather_bytes_max, options.gather_setting);
}

std::string transaction_size_refusal(std::uint64_t commands, std::uint64_t bytes,
                                     const TransactionOptions& options) {
  constexpr std::string_view kHead = "ERR kvferry: the transaction exceeds this listener's limits";
  if (commands > options.commands_max) {
    return fmt::format("{}: it has {} commands, and may have {} (txn_max_commands)", kHead,
                       commands, options.commands_max);
  }
  return fmt::format("{}: it has {} bytes, and may have {} ({})", kHead, bytes, options.bytes_max,
                     options.bytes_setting);
}

}  // namespace kvferry::front
