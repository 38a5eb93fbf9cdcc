// Reads mcrouter's JSON into a configuration model, or reports its problems by line.
//
// Source:  mcrouter at commit 9d7f4342; docs/migrating.md lists what is supported.
// Errors:  as in config/loader.h.
// Threads: the control thread, because the functions may read files. They contact no server.
#pragma once

#include <string>
#include <vector>

#include "config/loader.h"
#include "config/mcrouter/settings.h"

namespace kvferry::mcrouter {

/// If `settings` has no listener, the model gets one on 127.0.0.1:5000.
config::Loaded load_text(const config::NamedText& json, const Settings& settings = {});
config::Loaded load_file(const std::string& path, const Settings& settings = {});

/// Returns whether `paths` is one file that is meant for mcrouter, although it may have errors.
bool is_mcrouter_file(const std::vector<std::string>& paths);

}  // namespace kvferry::mcrouter
