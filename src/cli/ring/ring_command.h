// `kvferry ring`: shows the ring that the files of its nodes describe, and what changes it.
//
// The commands for a running node are in ring_operator_command.h.
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "cli/explain/key_explainer.h"
#include "config/ring/dynomite_reader.h"

namespace kvferry::cli {

struct RingCommandOptions {
  std::vector<std::string> paths{};    // Of files, each of one node.
  std::vector<std::string> added{};    // Nodes as `dyn_seeds` writes them.
  std::vector<std::string> removed{};  // Nodes by their peer address.
};

/// Gives the exit status: 0; 1 when files cannot be read or disagree.
int run_ring(const RingCommandOptions& options, std::FILE* out, std::FILE* err);

/// The command line behind the word `ring`. Exit status 2 when it cannot be understood.
int run_ring(const std::vector<std::string>& arguments);

/// Says where keys are in the ring of `files`, which are without errors. Null after a message on
/// `err`.
std::unique_ptr<KeyExplainer> explain_ring(const config::LoadedNodes& files, bool is_tsv,
                                           std::FILE* out, std::FILE* err);

}  // namespace kvferry::cli
