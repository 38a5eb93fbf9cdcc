// Describes a configuration by a text that does not depend on any secret, as input for a digest.
// Anyone who reads the metrics could otherwise test guesses of a password against that digest.
//
// Threads: control.
#pragma once

#include <string>
#include <vector>

#include "config/model.h"
#include "lua/config_value.h"
#include "server/runtime/reload/config_source.h"

namespace kvferry::runtime {

/// Covers the settings that `kvferry config show` prints, without the hashes of passwords.
std::string public_text_of(const Configuration& configuration);

/// Returns the tokens of Lua `sources`, without comments and layout.
///
/// Any string or number of a script may be part of a password. They are therefore all left out if
/// one of the sources has a word such as "password" or "token". Those in a call of the route
/// library's `routes` are left out only if that call has such a word.
std::string public_text_of_lua(const std::vector<std::string>& sources);

/// Reads the files that `options` names, and returns public_text_of_lua() of them.
std::string read_public_scripts(const config::LuaOptions& options);

/// Covers the settings of the pools that mcp_config_pools has returned.
std::string public_text_of(const lua::ConfigValue& value);

}  // namespace kvferry::runtime
