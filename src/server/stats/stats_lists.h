// Composes the subcommands of `stats` other than request counters: settings, items, slabs and
// connections.
//
// The store has no slab classes, so it reports everything as class 1.
//
// Source:  The names follow the statistics in memcached's protocol.txt.
// Threads: Workers call these functions.
#pragma once

#include <string>
#include <string_view>

#include "server/stats/stats_text.h"

namespace kvferry::stats {

/// Returns the subcommand of which `word` is a prefix, in memcached's search order, or nothing.
std::string_view find_stats_list(std::string_view word) noexcept;

/// These append the STAT lines of `stats settings`, `items`, `slabs` and `conns`, without END.
void append_settings(const StatsSources& sources, std::string& out);
void append_items(const StatsSources& sources, std::string& out);
void append_slabs(const StatsSources& sources, std::string& out);
void append_connections(const StatsSources& sources, std::string& out);

// These append whole replies, their last line included; `words` is all that follows `stats`.

/// stats detail on|off|dump
void answer_detail(const StatsSources& sources, std::string_view words, std::string& out);
/// stats cachedump <class> <limit>
void answer_cachedump(const StatsSources& sources, std::string_view words, std::string& out);

}  // namespace kvferry::stats
