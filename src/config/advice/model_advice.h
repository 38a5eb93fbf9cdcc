// These checks find mistakes that show only when all files have been read.
//
// Threads: one reader, one thread.
#pragma once

#include <optional>
#include <string_view>

#include "config/model.h"
#include "config/problem.h"
#include "config/reader.h"

namespace kvferry::config {

/// Warns of each server whose address is a listener from which requests return to the server's own
/// pool. It compares addresses as they are written, and resolves no name.
void warn_of_loops(const Model& model, LoadState& state);

/// Returns an error at `place` if kvferry would create `path` although its author meant something
/// else by it, as by `snapshot: false` or `file: stdout`.
std::optional<Problem> find_path_mistake(std::string_view path, const Problem& place);

/// Applies find_path_mistake() to the files and directories that the model has kvferry create.
void refuse_path_mistakes(const Model& model, LoadState& state);

}  // namespace kvferry::config
