#include "config/ring/managed_node_keys.h"

#include <climits>
#include <fmt/format.h>
#include <string_view>

#include "config/field.h"
#include "config/ring/durable_node_keys.h"
#include "ring/managed/server_settings.h"

namespace kvferry::config {
namespace {

using ring::ManagedOptions;

void read_managed_config(NodeDraft& draft, const Value& value, Reader& reader) {
  for (const Node* const item : value.node->items) {
    const auto checked = ring::check_server_setting(item->is_scalar() ? item->text : "");
    if (checked) {
      draft.file.node.managed.config.push_back(item->text);
    } else {
      reader.fail(*item, "E-range", "managed_config", "managed_config: " + checked.error().text());
    }
  }
}

YamlValue write_managed_config(const RingNodeFile& file, const Writer& writer) {
  return file.node.managed.config.empty() ? YamlValue() : writer.value(file.node.managed.config);
}

template <auto Member>
constexpr Binding<NodeDraft> kManagedField =
    kField<NodeDraft, &RingNodeFile::node, &ring::NodeConfig::managed, Member>;

constexpr Key<NodeDraft> kManagedNodeKeys[] = {
    {{.name = "managed",
      .type = ValueType::Text,
      .most = PATH_MAX,
      .doc = "Directory of a Valkey or Redis server that [the node runs "
             "itself](../reference/ring.md#the-managed-store), instead of `servers`."},
     kManagedField<&ManagedOptions::directory>},
    {{.name = "managed_program",
      .type = ValueType::Text,
      .most = PATH_MAX,
      .doc = "Name or path of that server's program. Without it, the node takes `valkey-server`, "
             "or else `redis-server`, from the `PATH`."},
     kManagedField<&ManagedOptions::program>},
    {{.name = "managed_config",
      .type = ValueType::List,
      .doc = "Further lines of that server's configuration, such as `[maxmemory 4gb]`. A reload "
             "applies those that a running server can change."},
     {read_managed_config, write_managed_config}},
};

}  // namespace

std::span<const Key<NodeDraft>> managed_node_keys() {
  return kManagedNodeKeys;
}

void check_managed_node(NodeDraft& draft, Reader& reader) {
  ring::NodeConfig& node = draft.file.node;
  for (const std::string_view other : {"servers", "store", "durable"}) {
    if (draft.node->find(other) != nullptr) {
      reader.fail(place_of(draft, other), "E-dup", other,
                  fmt::format("'{}' and 'managed' both name the store of this node", other),
                  "remove one of them");
      return;
    }
  }
  if (draft.is_noxu || node.protocol != ring::StoreProtocol::Redis) {
    reader.fail(place_of(draft, "data_store"), "E-range", "data_store",
                "'managed' runs Valkey or Redis, but 'data_store' names another store",
                "remove data_store");
  }
  if (!node.managed.is_on()) {
    reader.fail(place_of(draft, "managed"), "E-missing", "managed", "'managed' is empty",
                "add a directory for this node alone, such as managed: /var/lib/kvferry/data");
  }
  ignore_durable_node_keys(draft, reader);
  note_idle_store_key(draft, "redis_requirepass", "with 'managed', whose socket is private",
                      reader);
  draft.file.store_password = {};
  node.store = {.path = fmt::format("{}/{}", node.managed.directory, ring::kManagedSocketName)};
}

void ignore_managed_node_keys(NodeDraft& draft, Reader& reader) {
  for (const Key<NodeDraft>& key : kManagedNodeKeys) {
    note_idle_store_key(draft, key.info.name, "without 'managed'", reader);
  }
  draft.file.node.managed = {};
}

}  // namespace kvferry::config
