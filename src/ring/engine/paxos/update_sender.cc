#include "ring/engine/paxos/update_sender.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "ring/engine/paxos/client_request.h"
#include "ring/engine/paxos/ports.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/status_exchange.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// After this many refusals from one leader, an update tries the next candidate. A leader that this
/// node reaches may itself be cut off from the other replicas.
constexpr unsigned kRefusalsPerLeader = 3;

}  // namespace

class UpdateSender::Submission : public std::enable_shared_from_this<Submission> {
 public:
  Submission(UpdateSender& home, const Operation& first)
      : home_(home),
        node_(home.node_),
        request_{.keys = first.keys,
                 .is_overwrite = first.kind == Operation::Kind::Overwrite,
                 .runs_alone = first.runs_alone || first.command.empty() || first.keys.size() > 1,
                 .level = first.level},
        began_(node_.environment.now()) {}

  bool can_take(const Operation& operation) const {
    const bool may_share =
        !operation.runs_alone && !operation.command.empty() && operation.keys.size() == 1;
    const bool is_alike = operation.level == request_.level &&
                          (operation.kind == Operation::Kind::Overwrite) == request_.is_overwrite;
    const bool has_room = handlers_.size() < kBatchCommandsMax && bytes_ < kBatchBytesMax;
    return !request_.runs_alone && may_share && is_alike && has_room;
  }

  void take(std::string command, const Stamp& abandoned, OperationHandler done) {
    bytes_ += command.size();
    if (!command.empty()) {
      request_.commands.push_back(std::move(command));
    }
    request_.abandoned = std::max(request_.abandoned, abandoned);
    handlers_.push_back(std::move(done));
  }

  void enqueue() {
    home_.turns_.acquire(request_.keys, [this, self = shared_from_this()] {
      const auto open = home_.open_.find(request_.keys.front());
      if (open != home_.open_.end() && open->second == self) {
        home_.open_.erase(open);
      }
      is_started_ = true;
      // Fail a submission that has waited for `remote_timeout` behind earlier submissions for its
      // keys. If the leader does not answer, the queued submissions would otherwise time out one
      // after the other, and the last one would wait for the sum of their timeouts.
      const bool is_late = node_.environment.now() - began_ > node_.settings.remote_timeout;
      began_ = node_.environment.now();
      if (is_late) {
        finish(Outcome::NotExecuted, {});
      } else {
        attempt();
      }
    });
  }

  bool is_started() const noexcept { return is_started_; }

 private:
  std::optional<std::uint32_t> leading_datacenter(const Range& range) const {
    if (request_.is_overwrite) {
      return range.local_datacenter();
    }
    const auto datacenter = home_.ordering_datacenter(range, request_.keys.front());
    const bool is_common =
        std::ranges::all_of(std::span(request_.keys).subspan(1), [&](const std::string& key) {
          return home_.ordering_datacenter(range, key) == datacenter;
        });
    return is_common ? datacenter : std::nullopt;
  }

  /// Chooses the key's Paxos leader among the responsive replicas in `datacenter`. Replicas that
  /// are still recovering the key's range, for example after a loss of data, come last. Among the
  /// others, a node whose store is full, or that is starting or about to stop, leads only as a last
  /// resort.
  std::optional<NodeId> choose_leader(const Range& range, std::uint32_t datacenter) const {
    const std::uint64_t place = node_.layout().place_of(request_.keys.front());
    const auto unfitness = [&](NodeId id) {
      const NodeStatus* const status = node_.peers.status(id);
      const NodeState& state = status == nullptr ? node_.state.get() : status->state;
      return std::pair(!state.complete.contains(place),
                       status == nullptr
                           ? home_.status_exchange_.avoids_leading() || node_.state.is_full()
                           : status->is_stopping || status->is_full);
    };
    std::vector<NodeId> candidates;
    for (const Owner& owner : range.leaders) {
      if (owner.datacenter != datacenter || !node_.peers.is_responsive(owner.id)) {
        continue;
      }
      if (refusals_ < kRefusalsPerLeader && unfitness(owner.id) == std::pair(false, false)) {
        return owner.id;
      }
      candidates.push_back(owner.id);
    }
    if (candidates.empty()) {
      return std::nullopt;
    }
    std::ranges::stable_sort(candidates, {}, unfitness);
    return candidates[refusals_ / kRefusalsPerLeader % candidates.size()];
  }

  /// Chooses a leader and sends the submission, but waits first if that leader has gone silent.
  /// `proven` names a node that has just replied, and so needs no such wait.
  void attempt(std::optional<NodeId> proven = std::nullopt) {
    const Layout& layout = node_.layout();
    const Range& range = layout.range_of(request_.keys.front());
    const std::optional<std::uint32_t> datacenter = leading_datacenter(range);
    std::optional<NodeId> leader;
    if (datacenter && node_.peers.can_reach(range, demand_of(layout, request_.level, *datacenter,
                                                             range.local_datacenter()))) {
      leader = choose_leader(range, *datacenter);
    }
    if (!leader) {
      if (node_.peers.is_settling()) {
        retry();
      } else {
        finish(Outcome::NotExecuted, {});
      }
      return;
    }
    if (leader != proven && node_.silence.is_overdue(*leader)) {
      node_.silence.wait_for(*leader, [self = shared_from_this(), leader](bool has_replied) {
        self->attempt(has_replied ? leader : std::nullopt);
      });
      return;
    }
    request_.home = range.owners.front().id;
    node_.messenger.call(*leader, request_,
                         [self = shared_from_this()](SubmitReply* reply, bool may_have_run) {
                           self->on_reply(reply, may_have_run);
                         });
  }

  void on_reply(SubmitReply* reply, bool may_have_run) {
    if (reply == nullptr ? !may_have_run : reply->outcome == Outcome::NotExecuted) {
      ++refusals_;
      retry();
    } else if (reply != nullptr && reply->outcome == Outcome::Done &&
               reply->replies.size() == request_.commands.size()) {
      finish(Outcome::Done, std::move(reply->replies));
    } else {
      finish(Outcome::Unknown, {});
    }
  }

  void retry() {
    if (node_.environment.now() - began_ >= node_.settings.retry_window) {
      finish(Outcome::NotExecuted, {});
    } else {
      node_.environment.after(retry_delay(node_, retries_++),
                              [self = shared_from_this()] { self->attempt(); });
    }
  }

  void finish(Outcome outcome, std::vector<std::string> replies) {
    replies.resize(handlers_.size());
    for (std::size_t i = 0; i < handlers_.size(); ++i) {
      handlers_[i]({.outcome = outcome, .reply = std::move(replies[i])});
    }
    home_.turns_.release(request_.keys);
  }

  UpdateSender& home_;
  NodeContext& node_;
  Submit request_;
  std::vector<OperationHandler> handlers_;
  base::SteadyTime began_;
  std::size_t bytes_ = 0;
  unsigned refusals_ = 0;
  unsigned retries_ = 0;
  bool is_started_ = false;
};

UpdateSender::UpdateSender(NodeContext& node, const StatusExchange& status_exchange, LogFacts& logs)
    : node_(node), status_exchange_(status_exchange), logs_(logs) {}

void UpdateSender::submit(Operation operation, const Stamp& abandoned, OperationHandler done) {
  KVF_AUDIT(!operation.keys.empty());
  const auto open = open_.find(operation.keys.front());
  if (open != open_.end() && open->second->can_take(operation)) {
    open->second->take(std::move(operation.command), abandoned, std::move(done));
    return;
  }
  const auto submission = std::make_shared<Submission>(*this, operation);
  submission->take(std::move(operation.command), abandoned, std::move(done));
  submission->enqueue();
  if (!submission->is_started()) {
    open_.insert_or_assign(operation.keys.front(), submission);
  }
}

void UpdateSender::note_leader_activity(const Range& range, const std::string& key) {
  if (ordering_datacenter(range, key) == range.local_datacenter()) {
    mark_contended(key);
  }
}

std::optional<std::uint32_t> UpdateSender::ordering_datacenter(const Range& range,
                                                               const std::string& key) const {
  const ring::BucketType* const bucket = node_.buckets.find(plain_key_of(key));
  const std::string& name = bucket != nullptr && !bucket->ordering_datacenter.empty()
                                ? bucket->ordering_datacenter
                                : logs_.ordering_datacenter();
  const auto datacenters = node_.layout().datacenters();
  if (name == ring::kLocalOrdering || (name.empty() && datacenters.size() == 1)) {
    return range.local_datacenter();
  }
  const auto named = std::ranges::find(datacenters, name, &ring::Ring::Datacenter::name);
  if (named == datacenters.end()) {
    return std::nullopt;
  }
  return static_cast<std::uint32_t>(named - datacenters.begin());
}

}  // namespace kvferry::convergence
