// ClusterInquiry: asks one node for its view of the cluster, with CLUSTER SHARDS or else with
// CLUSTER SLOTS.
//
// Lifetime: the callback never runs within ask(), and may destroy the inquiry.
// Threads:  control.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "core/base/result.h"
#include "proxy/placement/server_options.h"
#include "proxy/topology/cluster_view.h"
#include "proxy/topology/node_connection.h"
#include "proxy/topology/node_rules.h"
#include "proxy/topology/source.h"

namespace kvferry::topology {

/// Whether the host names of a cluster's nodes resolve on this machine. `prefer: auto` uses IP
/// addresses until one has resolved, and names from then on.
enum class NodeNames : std::uint8_t { Untried, Unresolved, Resolved };

class ClusterInquiry {
 public:
  /// An error is System if the node has not answered.
  using Callback = std::function<void(base::Result<ClusterView> view)>;

  /// `context`, `rules` and `names` must outlive the inquiry. A cluster's inquiries share `names`.
  ClusterInquiry(const SourceContext& context, const NodeRules& rules, NodeNames& names,
                 placement::ServerOptions server);

  /// The inquiry must not be busy.
  /// `callback` runs once, unless the inquiry is destroyed first.
  void ask(Callback callback);
  bool is_busy() const { return callback_ != nullptr; }
  const NodeConnection& connection() const { return connection_; }

 private:
  void on_shards(const NodeConnection::Answer& answer);
  /// `shards_problem` says why the reply to CLUSTER SHARDS was unusable, if there was one.
  void ask_slots(std::string shards_problem);
  base::Result<ClusterView> view_of(const ReplyValue& info, const base::Result<ClusterMap>& map);
  /// Finishes with `view`, or with `by_address_` if the names in `view` do not resolve.
  void check_names(base::Result<ClusterView> view);
  void finish(base::Result<ClusterView> view);

  const SourceContext& context_;
  const NodeRules& rules_;
  NodeNames& names_;
  /// The latest view with IP addresses, while it is not known that the nodes' names resolve.
  std::optional<ClusterView> by_address_;
  /// A lookup cannot be cancelled, so it holds a weak pointer to this.
  std::shared_ptr<bool> lookup_;
  NodeConnection connection_;
  Callback callback_;
  bool lacks_shards_ = false;  // The server on the open connection has refused CLUSTER SHARDS.
};

}  // namespace kvferry::topology
