#include "config/ring/durable_node_keys.h"

#include <cstdint>
#include <fmt/format.h>
#include <string_view>

#include "config/field.h"
#include "config/keys/durable_keys.h"

namespace kvferry::config {
namespace {

constexpr std::int64_t kNodePathBytesMax = 4096;

constexpr Key<NodeDraft> kDurableNodeKeys[] = {
    {{.name = "durable",
      .type = ValueType::Text,
      .most = kNodePathBytesMax,
      .doc = "Directory of a [durable store](../store.md#replicate-a-durable-store) in the node, "
             "instead of `servers`."},
     kField<NodeDraft, &RingNodeFile::durable, &DurableOptions::path>},
    {{.name = "noxu_path",
      .type = ValueType::Text,
      .most = kNodePathBytesMax,
      .doc = "Another spelling of `durable`, which needs `data_store: noxu`."},
     {read_field<NodeDraft, &RingNodeFile::durable, &DurableOptions::path>, kNotWritten}},
    {kDurableFsyncKey, kField<NodeDraft, &RingNodeFile::durable, &DurableOptions::fsync>},
    {kDurableMemoryKey, kField<NodeDraft, &RingNodeFile::durable, &DurableOptions::memory_bytes>},
};

/// Returns the key that names another store beside the durable one, or an empty text.
std::string_view find_second_store(const NodeDraft& draft) {
  const auto has = [&](std::string_view key) { return draft.node->find(key) != nullptr; };
  if (!draft.file.node.store_pool.empty()) {
    return "store";
  }
  if (has("durable") && has("noxu_path")) {
    return "noxu_path";
  }
  // Files for dynomite-engine list a server although they use none, so that is no conflict.
  return has("servers") && !draft.is_noxu ? "servers" : "";
}

}  // namespace

std::span<const Key<NodeDraft>> durable_node_keys() {
  return kDurableNodeKeys;
}

void check_durable_node(NodeDraft& draft, Reader& reader) {
  ring::NodeConfig& node = draft.file.node;
  const bool is_named = draft.node->find("durable") != nullptr;
  const Node& place = place_of(draft, is_named ? "durable" : "data_store");
  const std::string_view spelling = is_named ? "durable" : "data_store: noxu";
  if (const std::string_view other = find_second_store(draft); !other.empty()) {
    reader.fail(place_of(draft, other), "E-dup", other,
                fmt::format("'{}' and '{}' both name the store of this node", other, spelling),
                "remove one of them; a pool with 'protocol: store' can be durable too");
    return;
  }
  if (!draft.file.durable.is_on()) {
    const std::string_view key = is_named ? "durable" : "noxu_path";
    reader.fail(
        place, "E-missing", key,
        is_named ? "'durable' is empty" : "'data_store: noxu' needs 'noxu_path'",
        fmt::format("add a directory for this node alone, such as {}: /var/lib/kvferry/data", key));
  }
  const std::string no_server = fmt::format("with '{}', which needs no server", spelling);
  note_idle_store_key(draft, "servers", no_server, reader);
  node.store = {};
  for (const std::string_view key : kStoreServerKeys) {
    note_idle_store_key(draft, key, no_server, reader);
  }
}

void ignore_durable_node_keys(NodeDraft& draft, Reader& reader) {
  for (const Key<NodeDraft>& key : kDurableNodeKeys) {
    note_idle_store_key(
        draft, key.info.name,
        key.info.name == "noxu_path" ? "without 'data_store: noxu'" : "without 'durable'", reader);
  }
  draft.file.durable = {};
}

}  // namespace kvferry::config
