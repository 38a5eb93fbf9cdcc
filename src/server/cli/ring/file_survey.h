// Combines the files of a ring's nodes, and the seed files that they name, into one ring.
//
// Threads: the main thread.
#pragma once

#include "config/ring/dynomite_reader.h"
#include "ring/gossip/ring_survey.h"

namespace kvferry::cli {

/// `files` must have a node. A seed file is looked for beside its node's file first, because the
/// configured path belongs to the node's own host. Other seed providers are not queried.
ring::RingSurvey survey_files(const config::LoadedNodes& files);

}  // namespace kvferry::cli
