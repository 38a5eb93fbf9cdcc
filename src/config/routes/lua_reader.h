// Reads `kvferry: lua:`, which names scripts and the listeners whose requests they route.
//
// Threads: one reader, one thread.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"
#include "config/reader.h"
#include "config/rules.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

/// The maximum size of the tag by which scripts select a listener.
inline constexpr std::size_t kTagBytesMax = 8;

/// The mapping while its keys are being read.
struct LuaDraft {
  LuaOptions config;
  std::vector<ListenerDraft> listeners;

  LuaOptions& settled() noexcept { return config; }
};
std::span<const Key<LuaDraft>> lua_keys();

/// Splits a list of files that are separated by colons.
std::vector<std::string> split_script_files(std::string_view text);

/// Reads the value of `entry` into `process`, and reports its problems.
/// `taken` holds the listening addresses that are in use, and receives those of the new listeners.
void read_lua(const Node::Entry& entry, Reader& reader, TakenNames& taken, ProcessOptions& process);

}  // namespace kvferry::config
