// Reads configuration files into a Model, or reports all their problems.
//
// Errors:   Loaded has a model exactly when none of its problems is an error.
// Threads:  any thread, but the functions that read files belong on the control thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/model.h"
#include "config/problem.h"
#include "config/reader.h"

namespace kvferry::config {

struct Loaded {
  std::optional<Model> model;
  std::vector<Problem> problems;       // Errors, warnings and notices, in the order of the files.
  std::vector<std::string> files;      // The files that were read, with directories expanded.
  std::size_t rings_built = 0;         // Ketama rings that were built to check how keys spread.
  std::size_t references_checked = 0;  // Uses of pools that were compared with all routes.

  /// Returns all problems as text, for logs and terminals.
  std::string text() const;
};

/// A file that is already in memory.
struct NamedText {
  std::string name;
  std::string text;
};

/// Reads `texts` as one configuration, without using files or the clock.
Loaded load_texts(std::vector<NamedText> texts);

/// Calls load_texts() with one text.
Loaded load_text(std::string name, std::string text);

/// Reads `paths` as one configuration; a directory stands for its *.yml files, sorted by name.
Loaded load(const std::vector<std::string>& paths);

/// Does what load() does, for a file whose ring node has been read already (server_loader.h).
/// `ring` represents that node, and becomes the first pool of the model.
Loaded load_beside_ring(const std::vector<std::string>& paths, PoolConfig ring);

/// Reads a tree that was translated from another format. Its positions refer to `source`.
Loaded load_tree(const Node& root, const Source& source);

/// Does for `text` what load() does for a file, or what load_beside_ring() does if `ring` is set.
Loaded load_as_file(const NamedText& text, std::optional<PoolConfig> ring);

}  // namespace kvferry::config
