// `kvferry ring` shows the ring that the nodes' files describe, and previews changes to it.
//
// The commands for a running node are in ring_operator_command.h.
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "config/ring/dynomite_reader.h"
#include "server/cli/explain/key_explainer.h"

namespace kvferry::cli {

struct RingCommandOptions {
  std::vector<std::string> paths{};    // One configuration file per node.
  std::vector<std::string> added{};    // Seeds, with or without their tokens.
  std::vector<std::string> removed{};  // Nodes by their peer address.
};

/// Returns the exit status, which is 1 if the files cannot be read or disagree.
int run_ring(const RingCommandOptions& options, std::FILE* out, std::FILE* err);

/// Takes the arguments after `ring`. Returns the exit status, which is 2 for a usage error.
int run_ring(const std::vector<std::string>& arguments);

/// Returns an explainer for the ring of `files`, which must have loaded without errors. On failure
/// it prints the reason to `err` and returns null.
/// The explainer prints to `out`, which must stay open for as long as it is used.
std::unique_ptr<KeyExplainer> explain_ring(const config::LoadedNodes& files, bool is_tsv,
                                           std::FILE* out, std::FILE* err);

}  // namespace kvferry::cli
