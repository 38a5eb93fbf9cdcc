#include "server/cli/ring/file_survey.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "core/base/printable.h"
#include "ring/discovery/provider.h"
#include "ring/discovery/seed_overlay.h"
#include "ring/gossip/seeds.h"

namespace kvferry::cli {
namespace {

/// Adds the peers from the node's seed file, which it would read once it runs.
base::Result<void> merge_seed_file(ring::NamedNode& node) {
  ring::NodeConfig& config = node.config;
  const std::filesystem::path configured = config.seed_options.file;
  const auto beside = std::filesystem::path(node.file).replace_filename(configured.filename());
  std::error_code error;
  const std::string path = std::filesystem::exists(beside, error) ? beside : configured;
  const base::Result<std::string> text = ring::read_regular_file(path, ring::kSeedTextBytesMax);
  if (!text) {
    return config.seeds.empty() ? text.error() : base::Result<void>();
  }
  const auto listed = ring::parse_seed_file(*text);
  if (!listed || listed->empty()) {
    return base::Error(base::ErrorCode::InvalidInput,
                       path + ": " + (listed ? "the file lists no nodes" : listed.error().text()));
  }
  std::ranges::sort(config.tokens);  // overlay() sorts those of the seeds.
  const ring::Seed own{.host = config.peer_address().host,
                       .port = config.peer_address().port,
                       .rack = config.rack,
                       .datacenter = config.datacenter,
                       .tokens = config.tokens,
                       .name = {}};
  config.seeds = ring::subtract(ring::overlay(*listed, config.seeds), {&own, 1});
  return {};
}

}  // namespace

ring::RingSurvey survey_files(const config::LoadedNodes& files) {
  std::vector<ring::NamedNode> nodes;
  std::vector<std::string> faults;
  for (const config::RingNodeFile& file : files.nodes) {
    nodes.push_back({.file = file.where.file, .config = file.node});
    if (file.node.seed_provider != ring::SeedProvider::File) {
      continue;
    }
    if (const base::Result<void> merged = merge_seed_file(nodes.back()); !merged) {
      faults.push_back(
          base::printable("the seeds of " + file.where.file + ": " + merged.error().text()));
    }
  }
  ring::RingSurvey survey = ring::survey_ring(nodes);
  survey.faults.insert(survey.faults.begin(), faults.begin(), faults.end());
  return survey;
}

}  // namespace kvferry::cli
