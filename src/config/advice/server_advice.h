// These checks find server entries that parse, but that their author probably did not mean.
//
// Threads: one reader, one thread.
#pragma once

#include <string_view>

#include "config/pools/pool_draft.h"
#include "config/reader.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

/// How kvferry will connect to the servers of a list.
struct ServerAccess {
  bool is_redis = false;
  bool has_tls = false;
  bool is_protocol_written = true;  // False if the protocol is only the default.
};

/// Checks `item`, an entry of the list `key`. A scheme that contradicts `access` is an error, and
/// every other finding is a warning.
void check_server_entry(const Node& item, std::string_view key, const ServerAccess& access,
                        Reader& reader);

/// Checks the servers, Sentinels and groups of a pool, and the zones that it gives them.
void check_server_entries(const PoolDraft& pool, Reader& reader);

/// Warns that the entry `item` of the list `key` has taken the next entry as its `name`.
void warn_of_joined_entries(const Node& item, std::string_view key, std::string_view name,
                            Reader& reader);

}  // namespace kvferry::config
