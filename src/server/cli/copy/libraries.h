// Reads, compares and copies function libraries as source code, which every server version loads.
//
// Errors:  The functions fail the side, and their result is then meaningless.
// Threads: one.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "server/cli/copy/side.h"

namespace kvferry::cli {

/// The code of each library, by its name.
using Libraries = std::map<std::string, std::string>;

/// Returns the libraries of all nodes. A side without functions has none.
Libraries read_libraries(Side& side);

/// Returns the names of the target's libraries that write_libraries() would replace or delete.
std::vector<std::string> find_displaced_libraries(const Libraries& wanted, Side& target);

/// Gives every node of the target the `wanted` libraries, and returns the names of those that it
/// had to change. It deletes other libraries unless the URL names a database, because all databases
/// share them.
std::vector<std::string> write_libraries(const Libraries& wanted, Side& target);

std::string library_text(const std::string& name);

}  // namespace kvferry::cli
