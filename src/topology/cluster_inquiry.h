// ClusterInquiry: asks one node for its view of the cluster, with CLUSTER SHARDS or else with
// CLUSTER SLOTS.
//
// Lifetime: the callback never runs within ask(), and may destroy the inquiry.
// Threads:  control.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "placement/server_options.h"
#include "topology/cluster_view.h"
#include "topology/node_connection.h"
#include "topology/node_rules.h"
#include "topology/source.h"

namespace kvferry::topology {

class ClusterInquiry {
 public:
  /// An error is System if the node has not answered.
  using Callback = std::function<void(base::Result<ClusterView> view)>;

  /// `context` and `rules` must outlive the inquiry.
  ClusterInquiry(const SourceContext& context, const NodeRules& rules,
                 placement::ServerOptions server);

  /// The connection must not be busy.
  void ask(Callback callback);
  const NodeConnection& connection() const { return connection_; }

 private:
  void on_shards(const NodeConnection::Answer& answer);
  /// `shards_problem` says why the reply to CLUSTER SHARDS was unusable, if there was one.
  void ask_slots(std::string shards_problem);
  base::Result<ClusterView> view_of(const ReplyValue& info,
                                    const base::Result<ClusterMap>& map) const;
  void finish(base::Result<ClusterView> view);

  const SourceContext& context_;
  const NodeRules& rules_;
  NodeConnection connection_;
  Callback callback_;
  bool lacks_shards_ = false;  // The server on the open connection has refused CLUSTER SHARDS.
};

}  // namespace kvferry::topology
