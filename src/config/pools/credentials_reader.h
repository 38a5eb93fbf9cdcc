// Reads and writes a pool's `server_credentials`.
//
// Threads: one reader, one thread.
#pragma once

#include <span>

#include "config/keys/key_table.h"

namespace kvferry::config {

std::span<const Key<CredentialsConfig>> credentials_keys();

/// Call it after the pool's other keys are settled, because an entry's `tls` extends the pool's,
/// and its `match` is compared with the servers.
void read_server_credentials(PoolDraft& pool, Reader& reader);

YamlValue write_server_credentials(const PoolConfig& pool, const Writer& writer);

}  // namespace kvferry::config
