#include "config/show.h"

#include <string_view>

#include "config/keys/key_table.h"
#include "config/pools/pool_writer.h"
#include "config/writer.h"

namespace kvferry::config {
namespace {

/// These keys are written before the mappings and lists of `kvferry:`.
constexpr std::string_view kProcessKeyOrder[] = {
    "workers",      "io",          "batching",      "memory_limit", "item_size_max", "slowlog_us",
    "monitor_rate", "expose_keys", "drain_timeout", "watch",        "reload_on_hup", "acl_file"};

}  // namespace

std::string shown_user(const UserLine& line) {
  return Writer(YamlForm::Everything, Secrets::Hidden).user_text(line);
}

std::string to_yaml(const Model& model, YamlForm form, Secrets secrets) {
  const Writer writer(form, secrets);
  const YamlValue process = writer.block_mapping<ProcessOptions>(
      reorder(process_keys(), kProcessKeyOrder), model.process);
  std::string out = yaml_block_mapping({{std::string(kProcessKey), process}}).text;
  for (const PoolConfig& pool : model.pools) {
    out += out.empty() ? "" : "\n";
    out += yaml_block_mapping({{pool.name, write_pool(pool, writer)}}).text;
  }
  return out;
}

}  // namespace kvferry::config
