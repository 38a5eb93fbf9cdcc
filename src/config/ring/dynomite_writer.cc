#include "config/ring/dynomite_writer.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <vector>

#include "config/ring/convergence_rules.h"
#include "config/ring/durable_node_keys.h"
#include "config/show.h"
#include "core/base/check.h"

namespace kvferry::config {
namespace {

std::string join_tokens(const std::vector<ring::Token>& tokens) {
  std::string out;
  for (const ring::Token& token : tokens) {
    out += fmt::format("{}{}", out.empty() ? "" : ",", token.magnitude);
  }
  return out;
}

YamlValue write_level(std::optional<ring::Consistency> level) {
  return level ? yaml_plain(ring::name_of(*level)) : YamlValue();
}

/// Removes the keys that have no effect and are at their default, because loading the output would
/// otherwise warn of them.
void remove_idle_defaults(const RingNodeFile& file, const Model& model,
                          std::vector<Key<NodeDraft>>& keys) {
  const PoolConfig* const store = model.find_pool(file.node.store_name());
  KVF_CHECK(store != nullptr);
  const std::vector<IdleKey> idle = idle_convergence_keys(file.node, *store);
  const Writer changes(YamlForm::Changes, Secrets::Hidden);
  std::erase_if(keys, [&](const Key<NodeDraft>& key) {
    return std::ranges::count(idle, key.info.name, &IdleKey::name) != 0 &&
           changes.block_mapping<NodeDraft>({&key, 1}, file).text.empty();
  });
}

/// Makes the output keep the meaning of the keys whose defaults depend on other keys.
void follow_dependent_defaults(const RingNodeFile& file, std::vector<Key<NodeDraft>>& keys) {
  const ring::ConvergenceOptions& options = file.node.convergence;
  // A file of Dynomite stays one, unless its `noxu_path` is written as `durable`.
  if (!options.is_on && !options.is_turned_off && !file.durable.is_on()) {
    std::erase_if(keys, [](const Key<NodeDraft>& key) { return key.info.name == "convergence"; });
  }
  for (Key<NodeDraft>& key : keys) {
    if (key.info.name == "convergence") {
      key.info.default_text = {};
    } else if (options.is_on && key.info.name.ends_with("_consistency")) {
      key.info.default_text = ring::name_of(kConvergenceLevel);
    }
  }
}

}  // namespace

std::string node_to_yaml(const RingNodeFile& file, Model model, YamlForm form, Secrets secrets) {
  std::vector<Key<NodeDraft>> keys(node_keys().begin(), node_keys().end());
  if (!file.durable.is_on()) {
    std::erase_if(keys, [](const Key<NodeDraft>& key) {
      return has_key(durable_node_keys(), key.info.name);
    });
  }
  if (!file.node.store.is_set()) {
    std::erase_if(keys, [](const Key<NodeDraft>& key) {
      return std::ranges::count(kStoreServerKeys, key.info.name) != 0;
    });
  }
  remove_idle_defaults(file, model, keys);
  follow_dependent_defaults(file, keys);
  const Writer writer(form, secrets);
  const YamlValue node = writer.block_mapping<NodeDraft>(keys, file);
  std::erase_if(model.pools, [](const PoolConfig& pool) { return pool.is_ring(); });
  return fmt::format("{}\n{}", yaml_block_mapping({{file.node.name, node}}).text,
                     to_yaml(model, form, secrets));
}

YamlValue write_node_address(const ring::NodeAddress& address) {
  return address.is_set() ? yaml_scalar(address.to_string()) : YamlValue();
}

YamlValue write_store(const RingNodeFile& file, const Writer& /*writer*/) {
  const ring::NodeAddress& store = file.node.store;
  return store.is_set() && !file.node.managed.is_on()
             ? yaml_block_list({yaml_scalar(store.to_string() + ":1")})
             : YamlValue();
}

YamlValue write_tokens(const RingNodeFile& file, const Writer& /*writer*/) {
  return yaml_scalar(join_tokens(file.node.tokens));
}

YamlValue write_seeds(const RingNodeFile& file, const Writer& /*writer*/) {
  std::vector<YamlValue> items;
  items.reserve(file.node.seeds.size());
  for (const ring::Seed& seed : file.node.seeds) {
    const ring::NodeAddress address{.host = seed.host, .port = seed.port};
    items.push_back(yaml_scalar(fmt::format("{}:{}:{}:{}{}{}", address.to_string(), seed.rack,
                                            seed.datacenter, join_tokens(seed.tokens),
                                            seed.name.empty() ? "" : " ", seed.name)));
  }
  return yaml_block_list(items);
}

YamlValue write_bucket_types(const RingNodeFile& file, const Writer& writer) {
  std::vector<YamlValue> items;
  items.reserve(file.node.bucket_types.size());
  for (const ring::BucketType& type : file.node.bucket_types) {
    items.push_back(
        yaml_flow_mapping({{"name", yaml_scalar(type.name)},
                           {"read_consistency", write_level(type.levels.read)},
                           {"write_consistency", write_level(type.levels.write)},
                           {"n_val", writer.value(type.replicas_max)},
                           {"ordering_datacenter", writer.value(type.ordering_datacenter)}}));
  }
  return yaml_block_list(items);
}

YamlValue write_peer_profiles(const RingNodeFile& file, const Writer& writer) {
  YamlEntries profiles;
  for (const auto& [datacenter, tls] : file.node.peer_tls_profiles) {
    profiles.emplace_back(datacenter, yaml_flow_mapping({{"cert", writer.value(tls.cert)},
                                                         {"key", writer.value(tls.key)},
                                                         {"ca", writer.value(tls.ca)}}));
  }
  return yaml_block_mapping(profiles);
}

}  // namespace kvferry::config
