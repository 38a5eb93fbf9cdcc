#include "server/cli/ring/ring_command.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fmt/format.h>
#include <string_view>
#include <utility>

#include "core/base/json_text.h"
#include "core/base/number_text.h"
#include "core/base/printable.h"
#include "ring/gossip/ring_survey.h"
#include "ring/topology/ring.h"
#include "ring/topology/ring_changes.h"
#include "server/cli/backup/backup_command.h"
#include "server/cli/exit_status.h"
#include "server/cli/ring/file_survey.h"
#include "server/cli/ring/init/init_command.h"
#include "server/cli/ring/node_plan.h"
#include "server/cli/ring/ring_operator_command.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

using ring::Ring;
using ring::RingNode;

constexpr std::size_t kBarColumns = 64;
// The letters that represent a rack's nodes in its bar. Any further nodes share the last one.
constexpr std::string_view kSigns =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789*";
constexpr std::size_t kTokensShown = 4;
constexpr std::string_view kRingUsage =
    "usage: kvferry ring [--add SEED]... [--remove NODE]... FILE...\n"
    "Shows the ring that the files of its nodes describe (one Dynomite-style file per node):\n"
    "which node owns which share of the keys, where files disagree, and what a change would move.\n"
    "  --add SEED     a node that joins: host[:port]:rack:datacenter, for which a token is\n"
    "                 proposed, or host:port:rack:datacenter:tokens\n"
    "  --remove NODE  a node that leaves, by its peer address: host:port\n";

base::Result<std::shared_ptr<const Ring>> make_ring(const ring::RingSurvey& survey) {
  return Ring::make(survey.options, survey.nodes);
}

std::string count_text(std::size_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string tokens_text(const RingNode& node) {
  std::string text;
  for (std::size_t at = 0; at < std::min(node.tokens.size(), kTokensShown); ++at) {
    text += fmt::format("{}{}", text.empty() ? "" : ",", node.tokens[at].magnitude);
  }
  const std::size_t more = node.tokens.size() - std::min(node.tokens.size(), kTokensShown);
  return more == 0 ? text : fmt::format("{} and {} more", text, more);
}

char sign_of(std::size_t place) {
  return kSigns[std::min(place, kSigns.size() - 1)];
}

/// Prints one ring.
class RingPicture {
 public:
  RingPicture(const Ring& ring, std::FILE* out) : ring_(ring), shares_(ring.shares()), out_(out) {}

  void print() const {
    const std::span<const Ring::Datacenter> datacenters = ring_.datacenters();
    fmt::print(out_, "{}, {}, {}\n", count_text(ring_.nodes().size(), "node"),
               count_text(ring_.racks().size(), "rack"),
               count_text(datacenters.size(), "datacenter"));
    for (const Ring::Datacenter& datacenter : datacenters) {
      fmt::print(out_, "\ndatacenter {}: {} of each key\n", datacenter.name,
                 datacenter.rack_count == 1 ? "1 replica"
                                            : fmt::format("{} replicas", datacenter.rack_count));
      for (std::uint32_t at = 0; at < datacenter.rack_count; ++at) {
        print_rack(datacenter.first_rack + at);
      }
    }
  }

 private:
  void print_rack(std::uint32_t rack) const {
    std::vector<std::uint32_t> nodes;
    for (std::uint32_t node = 0; node < shares_.size(); ++node) {
      if (ring_.rack_of(node) == rack) {
        nodes.push_back(node);
      }
    }
    // Sort by first token, so that the letters of a simple ring appear in alphabetical order.
    std::ranges::sort(nodes, {}, [&](std::uint32_t node) {
      return std::pair(ring_.nodes()[node].tokens.front(), node);
    });
    fmt::print(out_, "  rack {}\n    |{}|\n", ring_.racks()[rack].name, bar_of(rack, nodes));
    for (std::size_t place = 0; place < nodes.size(); ++place) {
      const RingNode& node = ring_.nodes()[nodes[place]];
      fmt::print(out_, "    {} {:<24} {:>6.2f} %   token {}\n", sign_of(place), node.name,
                 shares_[nodes[place]] * 100, tokens_text(node));
    }
  }

  /// Returns a bar that spans the whole ring. Each column shows the letter of the node that owns
  /// the middle of that column.
  std::string bar_of(std::uint32_t rack, const std::vector<std::uint32_t>& nodes) const {
    std::string bar;
    const double step = (static_cast<double>(ring_.last_place()) + 1) / kBarColumns;
    for (std::size_t column = 0; column < kBarColumns; ++column) {
      const auto place = static_cast<std::uint64_t>((static_cast<double>(column) + 0.5) * step);
      const std::uint32_t owner = ring_.owners(ring_.group_at(place))[rack];
      const auto found = std::ranges::find(nodes, owner);
      bar += sign_of(static_cast<std::size_t>(found - nodes.begin()));
    }
    return bar;
  }

  const Ring& ring_;
  std::vector<double> shares_;
  std::FILE* out_;
};

void print_moves(const Ring& before, const Ring& after, std::FILE* out) {
  const std::vector<ring::RingMove> moves = ring::find_moves(before, after);
  fmt::print(out, "\nwhat the change moves, as a share of all keys:\n");
  for (const ring::RingMove& move : moves) {
    const std::string rack = fmt::format("rack {} of {}", move.rack, move.datacenter);
    if (move.from.empty()) {
      fmt::print(out, "  {:>6.2f} %  {}, which is new: copied to {}\n", move.share * 100, rack,
                 move.to);
    } else if (move.to.empty()) {
      fmt::print(out, "  {:>6.2f} %  {}, which is removed: the replica on {}\n", move.share * 100,
                 rack, move.from);
    } else {
      fmt::print(out, "  {:>6.2f} %  {}: from {} to {}\n", move.share * 100, rack, move.from,
                 move.to);
    }
  }
  if (moves.empty()) {
    fmt::print(out, "  nothing\n");
  }
}

void print_new_seeds(std::span<const RingNode> nodes, std::FILE* out) {
  if (!nodes.empty()) {
    fmt::print(out, "\nnew seeds, each ending in its node's tokens:\n");
  }
  for (const RingNode& node : nodes) {
    fmt::print(out, "  {}\n", base::printable(seed_line(node)));
  }
}

/// A file named "init" is still shown if all arguments are files.
bool is_init_command(const std::vector<std::string>& arguments) {
  return !arguments.empty() && arguments.front() == "init" &&
         !std::ranges::all_of(arguments, [](const std::string& word) {
           std::error_code error;
           return std::filesystem::is_regular_file(word, error);
         });
}

/// Prints `text` as an error of `kvferry ring`, and returns the exit status 1.
int fail(std::FILE* err, std::string_view text) {
  fmt::print(err, "kvferry ring: {}\n", text);
  return 1;
}

std::uint64_t largest_count(const std::vector<std::uint64_t>& counts) {
  return counts.empty() ? 0 : *std::ranges::max_element(counts);
}

class RingExplainer final : public KeyExplainer {
 public:
  RingExplainer(std::shared_ptr<const Ring> ring, bool is_tsv, std::FILE* out)
      : ring_(std::move(ring)), counts_(ring_->nodes().size(), 0), is_tsv_(is_tsv), out_(out) {}

  void show(std::string_view key) override {
    const std::string_view part = ring_->hashed_part(key);
    const std::uint64_t place = ring_->place_of(key);
    const std::span<const std::uint32_t> owners = ring_->owners(ring_->group_at(place));
    if (is_tsv_) {
      fmt::print(out_, "{}\t{}\t{}", base::to_hex(key), base::to_hex(part), place);
      for (const std::uint32_t owner : owners) {
        fmt::print(out_, "\t{}", ring_->nodes()[owner].name);
      }
      fmt::print(out_, "\n");
      return;
    }
    fmt::print(
        out_, "  hashed   {}{}\n", base::json_string(part),
        part.size() == key.size()
            ? ", the whole key"
            : fmt::format(", the part inside {}", base::json_string(ring_->options().hash_tag)));
    fmt::print(out_, "  place    {}\n", place);
    for (const std::uint32_t owner : owners) {
      const RingNode& node = ring_->nodes()[owner];
      fmt::print(out_, "  replica  {} (rack {} of {})\n", node.name, node.rack, node.datacenter);
    }
  }

  void count(std::string_view key) override {
    ++key_count_;
    for (const std::uint32_t owner : ring_->owners(ring_->group_of(key))) {
      ++counts_[owner];
    }
  }

  void print_counts() override {
    const std::vector<double> shares = ring_->shares();
    const auto width = static_cast<int>(std::to_string(largest_count(counts_)).size());
    fmt::print(out_, "{} keys\n", key_count_);
    for (std::size_t node = 0; node < counts_.size(); ++node) {
      const double part =
          key_count_ == 0 ? 0
                          : static_cast<double>(counts_[node]) / static_cast<double>(key_count_);
      fmt::print(out_, "  {:>{}} {:>6.2f} %  ring {:>6.2f} %  {} (rack {} of {})\n", counts_[node],
                 width, part * 100, shares[node] * 100, ring_->nodes()[node].name,
                 ring_->nodes()[node].rack, ring_->nodes()[node].datacenter);
    }
  }

 private:
  std::shared_ptr<const Ring> ring_;
  std::vector<std::uint64_t> counts_;  // By node.
  std::uint64_t key_count_ = 0;
  bool is_tsv_;
  std::FILE* out_;
};

}  // namespace

int run_ring(const RingCommandOptions& options, std::FILE* out, std::FILE* err) {
  const config::LoadedNodes files = config::load_nodes(options.paths);
  fmt::print(err, "{}", files.errors_text());
  if (files.nodes.empty()) {
    return 1;
  }
  ring::RingSurvey survey = survey_files(files);
  const auto ring = make_ring(survey);
  if (!ring) {
    return fail(err, ring.error().text());
  }
  RingPicture(**ring, out).print();
  for (const std::string& point : ring::find_weak_points(**ring)) {
    fmt::print(out, "\nnote: {}\n", point);
  }
  if (!options.added.empty() || !options.removed.empty()) {
    auto nodes = plan_nodes(
        survey.nodes, options.removed, options.added, survey.options.hash,
        files.nodes.front().node.convergence.is_on ? Growth::EvenShares : Growth::OneToken);
    if (!nodes) {
      return fail(err, base::printable(nodes.error().text()));
    }
    survey.nodes = std::move(*nodes);
    const auto after = make_ring(survey);
    if (!after) {
      return fail(err, after.error().text());
    }
    print_moves(**ring, **after, out);
    print_new_seeds(std::span(survey.nodes).last(options.added.size()), out);
  }
  for (const std::string& fault : survey.faults) {
    fmt::print(err, "kvferry ring: {}\n", fault);
  }
  return survey.faults.empty() ? 0 : 1;
}

int run_ring(const std::vector<std::string>& arguments) {
  if (is_init_command(arguments)) {
    return run_ring_init(std::span(arguments).subspan(1));
  }
  if (is_backup_command(arguments)) {
    return run_backup_command(arguments);
  }
  if (is_ring_operator_command(arguments)) {
    return run_ring_operator_command(arguments);
  }
  RingCommandOptions options;
  const Subcommand command{
      "ring",
      fmt::format("{}\n{}\n{}\n{}", kRingInitUsage, kRingUsage, kRingOperatorUsage,
                  kRingBackupUsage),
      with_config_options({{"--add", &options.added}, {"--remove", &options.removed}},
                          options.paths)};
  if (const std::optional<int> status = command.parse(arguments, options.paths)) {
    return *status;
  }
  if (options.paths.empty()) {
    return command.refuse("no file given");
  }
  const std::string& first = options.paths.front();
  if (std::error_code error; !std::filesystem::exists(first, error)) {
    if (const std::string_view verb = suggest_ring_verb(first); !verb.empty() && verb != first) {
      fmt::print(stderr, "kvferry ring: '{}' is neither a command nor a file; did you mean '{}'?\n",
                 base::printable(first), verb);
      return kExitUsage;
    }
  }
  return run_ring(options, stdout, stderr);
}

std::unique_ptr<KeyExplainer> explain_ring(const config::LoadedNodes& files, bool is_tsv,
                                           std::FILE* out, std::FILE* err) {
  const ring::RingSurvey survey = survey_files(files);
  for (const std::string& fault : survey.faults) {
    fmt::print(err, "kvferry explain: {}\n", fault);
  }
  auto ring = make_ring(survey);
  if (!ring) {
    fmt::print(err, "kvferry explain: {}\n", ring.error().text());
    return nullptr;
  }
  return std::make_unique<RingExplainer>(*ring, is_tsv, out);
}

}  // namespace kvferry::cli
