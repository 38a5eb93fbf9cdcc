// What `stats` and INFO show on the listener of a durable store.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "store/durable/database.h"

namespace kvferry::durable {

/// Appends the whole server's reply to `stats <words>`. Returns false if there is no such list.
using ServerStats = std::function<bool(std::string_view words, std::string& out)>;

/// Acts like `server_stats`, but every figure about items is that of `database`.
bool compose_stats(Database& database, const ServerStats& server_stats, std::string_view words,
                   std::string& out);

/// Adds the lines about the data to those sections of INFO that `out` holds from `begin` on.
void add_to_info(const Database& database, std::size_t begin, std::string& out);

}  // namespace kvferry::durable
