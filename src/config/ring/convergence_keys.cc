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
      .doc = "`on` versions every key and repairs replicas that differ. All nodes must agree. The "
             "settings that are named above make `on` the default.",
      .choices = kConvergenceWords},
     kConvergenceField<&ConvergenceOptions::is_on>},
    {{.name = "ordering_datacenter",
      .type = ValueType::Text,
      .doc = "Datacenter that orders updates such as `INCR`; a bucket type may override it. "
             "With `local`, several datacenters write without leaders. Required with several "
             "datacenters, and equal on all nodes."},
     kConvergenceField<&ConvergenceOptions::ordering_datacenter>},
    {{.name = "ordering_lease",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "The ordering datacenter stops after this time without contact to another one, which "
             "makes a forced failover safe in a partition. At least 3s, and equal on all nodes; 0 "
             "lets it go on."},
     kConvergenceField<&ConvergenceOptions::ordering_lease>},
    {{.name = "order_remote_writes",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "The leaders also order the quorum overwrites of other datacenters, such as `SET` and "
             "`DEL`. With `false`, those stay local and work during a cut, but any update can undo "
             "them. All nodes must agree."},
     kConvergenceField<&ConvergenceOptions::orders_remote_writes>},
    {{.name = "version_db",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "15",
      .doc = "Redis database for versions, which must differ from that of the data."},
     kConvergenceField<&ConvergenceOptions::version_db>},
    {{.name = "version_memory_limit",
      .type = ValueType::Bytes,
      .most = kConvergenceBytesMax,
      .default_text = "0",
      .doc = "Memory for the versions of memcached or the embedded store, beyond which new keys "
             "are refused. 0 means the store's own limit."},
     kConvergenceField<&ConvergenceOptions::version_memory_limit_bytes>},
    {{.name = "read_repairs_enabled",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Quorum reads repair outdated replicas."},
     kConvergenceField<&ConvergenceOptions::repairs_reads>},
    {{.name = "enable_hinted_handoff",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "The node keeps hints of a peer's missed writes, and delivers them when it returns."},
     kConvergenceField<&ConvergenceOptions::has_hints>},
    {{.name = "hint_dir",
      .type = ValueType::Text,
      .doc = "Directory, one per node, in which hints survive a restart. Without it, they stay in "
             "memory."},
     kConvergenceField<&ConvergenceOptions::hint_dir>},
    {{.name = "hint_sync_interval",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .hint = "hints are written in the background, so a client never waits for this interval",
      .doc = "Interval between syncs of `hint_dir`."},
     kConvergenceField<&ConvergenceOptions::hint_sync_interval>},
    {{.name = "hint_store_max_bytes",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kConvergenceBytesMax,
      .default_text = "64mb",
      .hint = "to keep no hints, write enable_hinted_handoff: false",
      .doc = "Total size of hints, in memory and again on disk. Anti-entropy repairs what does not "
             "fit."},
     kConvergenceField<&ConvergenceOptions::hint_bytes_max>},
    {{.name = "hint_ttl_seconds",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "86400",
      .hint = "to keep no hints, write enable_hinted_handoff: false",
      .doc = "Age at which undelivered hints expire."},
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
      .doc = "Interval between anti-entropy rounds."},
     kConvergenceField<&ConvergenceOptions::repair_interval>},
    {{.name = "sweep_interval",
      .type = ValueType::Duration,
      .least = 1,
      .most = kRepairIntervalMillisMax,
      .default_text = "5m",
      .hint = kRepairIntervalHint,
      .doc = "Interval between purges of tombstones that all replicas have. A node purges sooner "
             "if they are many or about to fill its store, and later if a large store has few."},
     kConvergenceField<&ConvergenceOptions::sweep_interval>},
    {{.name = "scrub_interval",
      .type = ValueType::Duration,
      .least = 1,
      .most = kRepairIntervalMillisMax,
      .default_text = "24h",
      .hint = kRepairIntervalHint,
      .doc = "Interval between comparisons of the replicas' content."},
     kConvergenceField<&ConvergenceOptions::scrub_interval>},
    {{.name = "repair_rate",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kConvergenceBytesMax,
      .default_text = "32mb",
      .hint = "write the bytes per second without '/s', such as 32mb",
      .doc = "Bytes per second for background repair."},
     kConvergenceField<&ConvergenceOptions::repair_bytes_per_second>},
    {{.name = "repair_value_max",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kConvergenceBytesMax,
      .default_text = "64mb",
      .hint = "remove the key",
      .doc = "No effect: values of any size are copied in pieces."},
     {ignore_key, kNotWritten}},
    {{.name = "txn_max_bytes",
      .type = ValueType::Bytes,
      .least = 1,
      .most = std::int64_t{512} << 20,
      .default_text = "64mb",
      .hint = "a transaction must fit into one message between nodes; divide larger ones",
      .doc =
          "Maximum size of a transaction, and of a client's watched keys. A transaction may take "
          "a sixth of `memory_limit` at most."},
     kConvergenceField<&ConvergenceOptions::transaction_bytes_max>},
};

}  // namespace

std::span<const Key<NodeDraft>> convergence_keys() {
  return kConvergenceKeys;
}

}  // namespace kvferry::config
