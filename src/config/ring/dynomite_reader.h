// Reads the configuration of a ring node in Netflix Dynomite's format, where the node is a pool
// that is conventionally named `dyn_o_mite`.
//
// Each file describes one node. This reader skips the rest of the file, which server_loader.h
// reads.
//
// Errors:   as in loader.h.
// Threads:  any thread, but load_nodes() reads files and belongs on the control thread.
#pragma once

#include <cstdint>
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
#include "ring/gossip/node_config.h"

namespace kvferry::config {

/// The maximum number of seeds in a file.
inline constexpr std::size_t kNodeSeedsMax = 4096;
/// The largest `n_val` of a bucket type.
inline constexpr std::int64_t kBucketReplicasMax = 255;

/// A ring node's settings, as its file gives them.
struct RingNodeFile {
  ring::NodeConfig node{};
  Secret store_password{};
  std::optional<net::TlsOptions> tls{};  // For clients, also at `sentinel_listen`.
  std::vector<std::string> allow{};      // The administrative commands that every client may run.
  DurableOptions durable{};              // On if the node itself has the database.
  bool logs_json = false;
  TracingOptions tracing{};
  Position where{};
  /// For each key that the file sets, a problem without a message that points at the key.
  std::map<std::string, Problem, std::less<>> key_places{};
};

/// A node while its keys are being read.
/// Its Node pointers refer to the file's YAML tree, which must outlive the draft.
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

/// Returns the keys of a ring node, which include those of Dynomite in C and of its rewrite.
std::span<const Key<NodeDraft>> node_keys();
/// Returns the part of node_keys() that configures `convergence: on`.
std::span<const Key<NodeDraft>> convergence_keys();
/// Reports that `key` has no effect, if the node has it. `reason` completes that sentence.
void note_idle_store_key(const NodeDraft& draft, std::string_view key, std::string_view reason,
                         Reader& reader);
/// Reads a key that has no effect, and says so.
void ignore_key(NodeDraft& draft, const Value& value, Reader& reader);

/// Return the keys of an entry of `bucket_types`, and of `peer_tls_profiles`.
std::span<const KeyInfo> bucket_type_keys();
std::span<const KeyInfo> peer_profile_keys();

/// Returns the position for errors about `key`: its value, or the pool's name if it is not set.
const Node& place_of(const NodeDraft& draft, std::string_view key);

/// Parses "host" or "host:port". The result is not set unless the text names one machine.
ring::NodeAddress parse_advertised(std::string_view text, std::uint16_t default_port);

/// The key table calls these for values that need more than a binding.
void read_store(NodeDraft& draft, const Value& value, Reader& reader);
void read_tokens(NodeDraft& draft, const Value& value, Reader& reader);
void read_seeds(NodeDraft& draft, const Value& value, Reader& reader);
void read_consistency(const Value& value, Reader& reader, ring::Consistency& level);
void read_bucket_types(NodeDraft& draft, const Value& value, Reader& reader);
void read_peer_profiles(NodeDraft& draft, const Value& value, Reader& reader);

struct LoadedNodes {
  std::vector<RingNodeFile> nodes{};  // One per file; empty after an error.
  std::vector<Problem> problems{};
  bool has_ring = false;  // At least one file describes a ring node.

  /// Returns the errors as text.
  std::string errors_text() const;
};

/// Reads each of `paths`. A file without a ring node is an error.
/// With `is_on_host`, it also checks the files that `tls` names.
LoadedNodes load_nodes(const std::vector<std::string>& paths, bool is_on_host = false);
/// Does the same for a file that is in memory.
LoadedNodes load_node_text(std::string name, std::string text);

}  // namespace kvferry::config
