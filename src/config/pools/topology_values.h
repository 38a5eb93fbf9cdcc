// Reads and writes the topology keys whose values are lists or mappings, or have two forms.
//
// Threads: one reader, one thread.
#pragma once

#include <vector>

#include "backend/options.h"
#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/pools/pool_draft.h"
#include "config/syntax/yaml_text.h"

namespace kvferry::config {

void read_protocol(PoolDraft& pool, const Value& value, Reader& reader);
void read_sentinels(PoolDraft& pool, const Value& value, Reader& reader);
void read_masters(PoolDraft& pool, const Value& value, Reader& reader);
void read_groups(PoolDraft& pool, const Value& value, Reader& reader);
void read_rewrite(PoolDraft& pool, const Value& value, Reader& reader);
void read_zones(PoolDraft& pool, const Value& value, Reader& reader);
void read_own_zone(PoolDraft& pool, const Value& value, Reader& reader);
void read_allow_nodes(PoolDraft& pool, const Value& value, Reader& reader);
void read_read_policy(PoolDraft& pool, const Value& value, Reader& reader);
void read_max_lag(PoolDraft& pool, const Value& value, Reader& reader);

YamlValue write_sentinels(const PoolConfig& pool, const Writer& writer);
YamlValue write_masters(const PoolConfig& pool, const Writer& writer);
YamlValue write_groups(const PoolConfig& pool, const Writer& writer);
YamlValue write_refresh_interval(const PoolConfig& pool, const Writer& writer);
YamlValue write_address_rules(const std::vector<backend::AddressRule>& rules);
YamlValue write_read_policy(const PoolConfig& pool, const Writer& writer);
YamlValue write_max_lag(const PoolConfig& pool, const Writer& writer);

}  // namespace kvferry::config
