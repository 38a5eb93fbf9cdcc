// The table of the keys that configure `convergence: on`.
#include <array>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "config/field.h"
#include "config/ring/dynomite_reader.h"

namespace kvferry::config {
namespace {

using ring::ConvergenceOptions;

constexpr std::int64_t kConvergenceBytesMax = std::int64_t{1} << 40;
constexpr std::int64_t kRepairIntervalMillisMax = 365 * kDayMillis;
constexpr std::array<std::string_view, 2> kConvergenceWords = {"off", "on"};
constexpr std::string_view kRepairIntervalHint =
    "this work cannot be turned off; write a long interval, such as 24h, to make it rare";

template <auto Member>
constexpr Binding<NodeDraft> kConvergenceField =
    kField<NodeDraft, &RingNodeFile::node, &ring::NodeConfig::convergence, Member>;

constexpr Key<NodeDraft> kConvergenceKeys[] = {
    {{.name = "convergence",
      .type = ValueType::Enum,
      .default_text = "off",
      .doc = "`on` gives every key a version and repairs replicas that differ. It must be equal on "
             "all nodes.",
      .choices = kConvergenceWords},
     kConvergenceField<&ConvergenceOptions::is_on>},
    {{.name = "ordering_datacenter",
      .type = ValueType::Text,
      .doc = "The datacenter that orders updates such as `INCR`, or `local` to let each datacenter "
             "order its own. A ring of several datacenters requires it, and it must be equal on "
             "all nodes. An entry of `bucket_types` may override it."},
     kConvergenceField<&ConvergenceOptions::ordering_datacenter>},
    {{.name = "version_db",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "15",
      .doc = "The database in which Redis servers keep the versions. It must differ from the "
             "database that holds the data."},
     kConvergenceField<&ConvergenceOptions::version_db>},
    {{.name = "version_memory_limit",
      .type = ValueType::Bytes,
      .most = kConvergenceBytesMax,
      .default_text = "0",
      .doc = "The memory that the node may use for the versions of memcached or the embedded "
             "store. At the limit, new keys get an out-of-memory error. 0 means the store's own "
             "memory limit."},
     kConvergenceField<&ConvergenceOptions::version_memory_limit_bytes>},
    {{.name = "read_repairs_enabled",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "A quorum read that finds an outdated replica starts its repair."},
     kConvergenceField<&ConvergenceOptions::repairs_reads>},
    {{.name = "enable_hinted_handoff",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "The node keeps a hint for each write that a peer has missed, and delivers it when "
             "the peer returns."},
     kConvergenceField<&ConvergenceOptions::has_hints>},
    {{.name = "hint_dir",
      .type = ValueType::Text,
      .doc = "A directory in which hints survive a restart. Each node needs its own. Without it, "
             "hints stay in memory."},
     kConvergenceField<&ConvergenceOptions::hint_dir>},
    {{.name = "hint_sync_interval",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .hint = "hints are written in the background, so a client never waits for this interval",
      .doc = "How often new hints are written to `hint_dir` and synced."},
     kConvergenceField<&ConvergenceOptions::hint_sync_interval>},
    {{.name = "hint_store_max_bytes",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kConvergenceBytesMax,
      .default_text = "64mb",
      .hint = "to keep no hints, write enable_hinted_handoff: false",
      .doc = "The size of the hints for all peers together, in memory and again in `hint_dir`. "
             "Anti-entropy repairs the writes whose hints do not fit."},
     kConvergenceField<&ConvergenceOptions::hint_bytes_max>},
    {{.name = "hint_ttl_seconds",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "86400",
      .hint = "to keep no hints, write enable_hinted_handoff: false",
      .doc = "The age at which an undelivered hint is dropped."},
     {[](NodeDraft& draft, const Value& value, Reader&) {
        draft.file.node.convergence.hint_ttl = base::Seconds(value.number);
      },
      [](const RingNodeFile& file, const Writer& writer) {
        return writer.value(std::chrono::floor<base::Seconds>(file.node.convergence.hint_ttl));
      }}},
    {{.name = "repair_interval",
      .type = ValueType::Duration,
      .least = 1,
      .most = kRepairIntervalMillisMax,
      .default_text = "10s",
      .hint = kRepairIntervalHint,
      .doc = "The interval between anti-entropy rounds, which compare versions with each peer."},
     kConvergenceField<&ConvergenceOptions::repair_interval>},
    {{.name = "sweep_interval",
      .type = ValueType::Duration,
      .least = 1,
      .most = kRepairIntervalMillisMax,
      .default_text = "5m",
      .hint = kRepairIntervalHint,
      .doc = "The interval between sweeps, which remove the tombstones that all replicas have."},
     kConvergenceField<&ConvergenceOptions::sweep_interval>},
    {{.name = "scrub_interval",
      .type = ValueType::Duration,
      .least = 1,
      .most = kRepairIntervalMillisMax,
      .default_text = "24h",
      .hint = kRepairIntervalHint,
      .doc = "The interval between scrubs, which compare the content of all replicas."},
     kConvergenceField<&ConvergenceOptions::scrub_interval>},
    {{.name = "repair_rate",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kConvergenceBytesMax,
      .default_text = "32mb",
      .hint = "write the bytes per second without '/s', such as 32mb",
      .doc = "The bytes per second that the node may copy in the background."},
     kConvergenceField<&ConvergenceOptions::repair_bytes_per_second>},
    {{.name = "repair_value_max",
      .type = ValueType::Bytes,
      .least = 1,
      .most = static_cast<std::int64_t>(ring::kRepairValueBytesLimit),
      .default_text = "64mb",
      .hint = "a value must fit into one message between nodes; split larger values over several "
              "keys",
      .doc = "The largest value that repair copies. Larger ones are reported and stay different. "
             "Copying a large collection blocks its Redis server meanwhile."},
     kConvergenceField<&ConvergenceOptions::repair_value_bytes_max>},
};

}  // namespace

std::span<const Key<NodeDraft>> convergence_keys() {
  return kConvergenceKeys;
}

}  // namespace kvferry::config
