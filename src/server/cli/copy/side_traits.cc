#include "server/cli/copy/side_traits.h"

#include <fmt/format.h>
#include <string>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "server/cli/copy/side.h"

namespace kvferry::cli {
namespace {

/// The servers of a pool or a cluster may differ in their version, so probes use this many keys.
constexpr unsigned kSideProbeKeys = 32;

/// A server that names no version counts as a new one.
bool has_version(std::string_view info, unsigned major, unsigned minor) {
  std::string_view rest = resp::info_field(info, "redis_version");
  const auto own_major = base::leading_number<unsigned>(base::take_until(rest, "."));
  const auto own_minor = base::leading_number<unsigned>(rest);
  return own_major == 0 || std::pair(own_major, own_minor) >= std::pair(major, minor);
}

/// A ring without convergence lists only one node's keys, so a copy would succeed with a part of
/// them. Such a ring is the only listener that has consistency levels but refuses WAIT.
void refuse_ring_without_convergence(Side& side) {
  const std::string wait = side.call(0, {"WAIT", "0", "0"});
  if (resp::integer_of(wait) || is_unknown_command(wait)) {
    return;
  }
  // No level has this name, so the command changes nothing.
  if (is_unknown_command(side.call(0, {"DYNO_CONFIG:CONN_CONSISTENCY", "none"}))) {
    return;
  }
  if (wait.starts_with("-ERR") && is_permanent_error(wait)) {
    side.fail(SideFailure::Permanent,
              "it is a ring without convergence, which lists only one node's keys; set "
              "'convergence: on' first");
  } else {
    side.reject("WAIT 0 0", wait);
  }
}

/// SCAN sees only one child of a warmup or levels route, and a read there fills a child. Such a
/// route names itself when it refuses a blocking command. The probe's id is invalid, so it never
/// waits.
void refuse_tiered_route(Side& side) {
  const std::string reply =
      side.call(0, {"XREAD", "BLOCK", "1", "STREAMS", "kvferry:probe", "none"});
  if (reply.empty()) {
    side.reject("a test read", reply);
  } else if (reply.starts_with("-ERR kvferry: ") && (reply.find("warmup") != std::string::npos ||
                                                     reply.find("levels") != std::string::npos)) {
    side.fail(SideFailure::Permanent,
              "it has a warmup or levels route, which lists only one child's keys; wait until the "
              "route is removed, or give the address of a pool that has all keys");
  }
}

}  // namespace

/// The probes read a key, because kvferry itself knows commands that its servers lack.
SideTraits probe_traits(Side& side, std::string_view info) {
  constexpr std::size_t kProbes = 3;
  CommandBatch batch;
  const unsigned keys = side.is_kvferry() || side.node_count() > 1 ? kSideProbeKeys : 1;
  for (unsigned number = 0; number < keys; ++number) {
    const std::string key = fmt::format("{}:kvferry:probe", number);
    batch.add(key, {"PEXPIRETIME", key});
    batch.add(key, {"HPEXPIRETIME", key, "FIELDS", "1", "field"});
    batch.add(key, {"MEMORY", "USAGE", key});
  }
  side.exchange(batch);
  const auto knows = [&](const std::string& reply) {
    if (reply.empty() || (reply.starts_with('-') && !is_permanent_error(reply))) {
      side.reject("a test read", reply);
    }
    return !is_unknown_command(reply);
  };
  SideTraits traits{.is_redis_7 = true,
                    .has_memory_usage = true,
                    .reports_streams = has_version(info, 6, 0),
                    .builds_streams = has_version(info, 6, 2)};
  for (std::size_t i = 0; i < batch.size(); i += kProbes) {
    traits.is_redis_7 &= knows(batch.answer(i).reply);
    traits.has_field_expiry |= knows(batch.answer(i + 1).reply);
    traits.has_memory_usage &= !batch.answer(i + 2).reply.starts_with('-');
  }
  // A ring would take this command for a write, and never has such members.
  traits.has_member_expiry =
      !side.is_kvferry() &&
      side.call(0, {"COMMAND", "INFO", "SPEXPIRETIME"}).find("spexpiretime") != std::string::npos;
  return traits;
}

void refuse_partial_listener(Side& side) {
  refuse_ring_without_convergence(side);
  refuse_tiered_route(side);
}

}  // namespace kvferry::cli
