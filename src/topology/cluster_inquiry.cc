#include "topology/cluster_inquiry.h"

#include <utility>
#include <vector>

namespace kvferry::topology {

ClusterInquiry::ClusterInquiry(const SourceContext& context, const NodeRules& rules,
                               placement::ServerOptions server)
    : context_(context), rules_(rules), connection_(context, std::move(server), NodeKind::Server) {}

void ClusterInquiry::ask(Callback callback) {
  callback_ = std::move(callback);
  if (lacks_shards_ && connection_.is_open()) {
    ask_slots({});
    return;
  }
  connection_.ask({{"CLUSTER", "INFO"}, {"CLUSTER", "SHARDS"}},
                  [this](const NodeConnection::Answer& answer) { on_shards(answer); });
}

void ClusterInquiry::on_shards(const NodeConnection::Answer& answer) {
  if (!answer) {
    finish(answer.error());
    return;
  }
  const ReplyValue& shards = (*answer)[1];
  lacks_shards_ = shards.is_error() && !shards.text.starts_with("LOADING");
  auto view = view_of((*answer)[0], parse_cluster_shards(shards, context_.tls != nullptr));
  if (!view && view.error().code() == base::ErrorCode::Unsupported) {
    // Some releases list a shard without its slots, or with two primaries, after a failover.
    ask_slots(shards.is_error() ? "" : view.error().text());
  } else {
    finish(std::move(view));
  }
}

void ClusterInquiry::ask_slots(std::string shards_problem) {
  connection_.ask(
      {{"CLUSTER", "INFO"}, {"CLUSTER", "SLOTS"}, {"CLUSTER", "NODES"}},
      [this, problem = std::move(shards_problem)](const NodeConnection::Answer& answer) {
        if (!answer) {
          finish(answer.error());
          return;
        }
        auto view = view_of((*answer)[0], parse_cluster_slots((*answer)[1], (*answer)[2]));
        if (view || problem.empty()) {
          finish(std::move(view));
        } else {
          finish(bad_answer(problem));
        }
      });
}

base::Result<ClusterView> ClusterInquiry::view_of(const ReplyValue& info,
                                                  const base::Result<ClusterMap>& map) const {
  const auto parsed = parse_cluster_info(info);
  if (!parsed || !map) {
    return parsed ? map.error() : parsed.error();
  }
  return make_cluster_view(*map, *parsed, connection_.server().host, rules_,
                           preferred_address(*map, context_.options, rules_));
}

void ClusterInquiry::finish(base::Result<ClusterView> view) {
  std::exchange(callback_, nullptr)(std::move(view));
}

}  // namespace kvferry::topology
