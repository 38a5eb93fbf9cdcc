#include "proxy/topology/cluster_inquiry.h"

#include <utility>
#include <vector>

namespace kvferry::topology {

ClusterInquiry::ClusterInquiry(const SourceContext& context, const NodeRules& rules,
                               NodeNames& names, placement::ServerOptions server)
    : context_(context),
      rules_(rules),
      names_(names),
      connection_(context, std::move(server), NodeKind::Server) {}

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
    check_names(std::move(view));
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
          check_names(std::move(view));
        } else {
          finish(bad_answer(problem));
        }
      });
}

base::Result<ClusterView> ClusterInquiry::view_of(const ReplyValue& info,
                                                  const base::Result<ClusterMap>& map) {
  const auto parsed = parse_cluster_info(info);
  if (!parsed || !map) {
    return parsed ? map.error() : parsed.error();
  }
  const auto view_by = [&](backend::PreferAddress prefer) {
    return make_cluster_view(*map, *parsed, connection_.server().host, rules_, prefer);
  };
  const backend::PreferAddress prefer = preferred_address(*map, context_.options, rules_);
  by_address_.reset();
  if (prefer == backend::PreferAddress::Hostname && prefer != context_.options.topology.prefer &&
      names_ != NodeNames::Resolved) {
    if (auto view = view_by(backend::PreferAddress::Ip)) {
      by_address_ = std::move(view).value();
    }
  }
  return view_by(prefer);
}

void ClusterInquiry::check_names(base::Result<ClusterView> view) {
  if (!view || !by_address_ || view->layout.shards.empty()) {
    finish(std::move(view));
    return;
  }
  // Only the first lookup delays a view, because a name server may never answer.
  const bool waits = names_ == NodeNames::Untried;
  const placement::ServerOptions node = view->layout.shards.front().primary;
  lookup_ = std::make_shared<bool>();
  context_.resolver.resolve(
      node.host, node.port,
      [this, lookup = std::weak_ptr(lookup_), waits, by_name = *view,
       by_address = *by_address_](const base::Result<net::Resolution>& found) {
        if (lookup.expired()) {
          return;
        }
        if (names_ != NodeNames::Resolved) {
          names_ = found ? NodeNames::Resolved : NodeNames::Unresolved;
        }
        if (waits) {
          finish(names_ == NodeNames::Resolved ? by_name : by_address);
        }
      });
  if (!waits) {
    finish(std::move(*by_address_));
  }
}

void ClusterInquiry::finish(base::Result<ClusterView> view) {
  std::exchange(callback_, nullptr)(std::move(view));
}

}  // namespace kvferry::topology
