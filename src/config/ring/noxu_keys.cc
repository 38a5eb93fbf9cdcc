#include "config/ring/noxu_keys.h"

#include <cstdint>
#include <fmt/format.h>
#include <string_view>

#include "config/field.h"
#include "config/keys/durable_keys.h"

namespace kvferry::config {
namespace {

constexpr std::int64_t kNoxuPathBytesMax = 4096;

constexpr Key<NodeDraft> kNoxuKeys[] = {
    {{.name = "noxu_path",
      .type = ValueType::Text,
      .most = kNoxuPathBytesMax,
      .doc = "Directory of the durable store. Required with `data_store: noxu`."},
     kField<NodeDraft, &RingNodeFile::durable, &DurableOptions::path>},
    {kDurableFsyncKey, kField<NodeDraft, &RingNodeFile::durable, &DurableOptions::fsync>},
    {kDurableMemoryKey, kField<NodeDraft, &RingNodeFile::durable, &DurableOptions::memory_bytes>},
};

void note_idle_noxu_key(const NodeDraft& draft, std::string_view key, std::string_view reason,
                        Reader& reader) {
  if (const Node::Entry* const entry = draft.node->find(key)) {
    reader.note(Severity::Notice, *entry->key, "N04", key,
                fmt::format("'{}' has no effect {}", key, reason));
  }
}

}  // namespace

std::span<const Key<NodeDraft>> noxu_keys() {
  return kNoxuKeys;
}

void check_noxu_store(NodeDraft& draft, Reader& reader) {
  ring::NodeConfig& node = draft.file.node;
  if (!node.store_pool.empty()) {
    reader.fail(place_of(draft, "store"), "E-dup", "store",
                "'store' and 'data_store: noxu' both name the store of this node",
                "remove one of them; a pool with 'protocol: store' can be durable too");
  } else if (!draft.file.durable.is_on()) {
    reader.fail(place_of(draft, "data_store"), "E-missing", "noxu_path",
                "'data_store: noxu' needs 'noxu_path'",
                "add a directory for this node alone, such as noxu_path: /var/lib/kvferry/data");
  }
  // Files that were written for dynomite-engine name a server even though they use none.
  constexpr std::string_view kNoServer = "with 'data_store: noxu', which needs no server";
  note_idle_noxu_key(draft, "servers", kNoServer, reader);
  node.store = {};
  for (const std::string_view key : kStoreServerKeys) {
    note_idle_noxu_key(draft, key, kNoServer, reader);
  }
  const bool has_peers = !node.seeds.empty() || node.seed_provider != ring::SeedProvider::Simple;
  if (has_peers && draft.node->find("convergence") == nullptr) {
    reader.note(
        Severity::Warning, place_of(draft, "data_store"), "W27", "convergence",
        "a durable replica that misses a write stays different, because convergence is off",
        "write convergence: on in the files of all nodes, or convergence: off to accept it");
  }
}

void ignore_noxu_keys(NodeDraft& draft, Reader& reader) {
  for (const Key<NodeDraft>& key : kNoxuKeys) {
    note_idle_noxu_key(draft, key.info.name, "without 'data_store: noxu'", reader);
  }
  draft.file.durable = {};
}

}  // namespace kvferry::config
