// Reads the files of nodes of a ring: those of Netflix Dynomite, with the key `dyn_o_mite` by
// custom.
//
// A file that has such a pool is about one node; several files are several nodes. What else stands
// in it is passed over here, and read for a server by server_loader.h.
//
// Errors:   as those of loader.h.
// Threads:  any thread; load_nodes() reads files and so belongs to the control thread.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/problem.h"
#include "config/reader.h"
#include "config/syntax/yaml_tree.h"
#include "ring/membership/node_config.h"

namespace kvferry::config {

/// Seeds of one file.
inline constexpr std::size_t kNodeSeedsMax = 4096;

/// A node as its file has it.
struct RingNodeFile {
  ring::NodeConfig node{};
  Secret store_password{};
  DurableOptions durable{};  // On only with `data_store: noxu`.
  bool logs_json = false;
  TracingOptions tracing{};
  Position where{};
  /// For each key that the file sets, a problem without a message that points at the key.
  std::map<std::string, Problem, std::less<>> key_places{};
};

/// A node while its keys are being read.
struct NodeDraft {
  RingNodeFile file{};
  const Node* name_node = nullptr;
  const Node* node = nullptr;             // The mapping of the pool.
  std::vector<const Node*> seed_nodes{};  // One for each seed.
  bool is_noxu = false;

  RingNodeFile& settled() noexcept { return file; }
};

/// These keys describe the server that `servers` names, so they have no effect beside `store`.
inline constexpr std::string_view kStoreServerKeys[] = {
    "redis_requirepass", "datastore_connections", "preconnect",
    "auto_eject_hosts",  "server_retry_timeout",  "server_failure_limit"};

/// The keys of such a pool: all of the C implementation, and those of its rewrite.
std::span<const Key<NodeDraft>> node_keys();
/// Those of node_keys() that configure `convergence: on`.
std::span<const Key<NodeDraft>> convergence_keys();

/// The node that stands for `key` in messages: its value, or the name of the pool.
const Node& place_of(const NodeDraft& draft, std::string_view key);

/// Setters that need more than a line.
void read_store(NodeDraft& draft, const Value& value, Reader& reader);
void read_tokens(NodeDraft& draft, const Value& value, Reader& reader);
void read_seeds(NodeDraft& draft, const Value& value, Reader& reader);
void read_consistency(const Value& value, Reader& reader, ring::Consistency& level);
void read_bucket_types(NodeDraft& draft, const Value& value, Reader& reader);
void read_peer_profiles(NodeDraft& draft, const Value& value, Reader& reader);

struct LoadedNodes {
  std::vector<RingNodeFile> nodes{};  // One a file; empty when there are errors.
  std::vector<Problem> problems{};
  bool has_ring = false;  // At least one file is about a node of a ring.

  /// The lines of all errors.
  std::string errors_text() const;
};

/// Reads each of `paths`. Files without a node of a ring are an error.
LoadedNodes load_nodes(const std::vector<std::string>& paths);
/// The same for a file that is in memory.
LoadedNodes load_node_text(std::string name, std::string text);

}  // namespace kvferry::config
