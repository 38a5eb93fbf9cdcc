#include "ring/engine/ranges/coordinator/pending_batch.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "core/base/check.h"
#include "core/base/printable.h"
#include "ring/engine/ranges/coordinator/barrier.h"
#include "ring/engine/ranges/coordinator/batch_plan.h"
#include "ring/engine/ranges/coordinator/routes.h"
#include "ring/engine/ranges/coordinator/unordered_batch.h"
#include "ring/engine/ranges/founding/failover.h"
#include "ring/engine/ranges/founding/ordering_fence.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/state/join.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"
#include "ring/model/compound.h"
#include "ring/model/key_weight.h"

namespace kvferry::convergence {

class BatchRunner::PendingBatch final : public log::PendingSubmission,
                                        public std::enable_shared_from_this<PendingBatch> {
 public:
  PendingBatch(BatchRunner& runner, RequestBatch batch, BatchHandler done)
      : runner_(runner),
        node_(runner.node_),
        batch_(std::move(batch)),
        done_(std::move(done)),
        began_(node_.environment.now()) {
    KVF_AUDIT(batch_.size() != 0);
  }

  void run() {
    range_ = nullptr;
    layout_ = runner_.directory_.layout();
    if (batch_.is_flush && !layout_->layout->is_one_group()) {
      fail(Outcome::NotExecuted, "the ring's members have changed; repeat the command");
      return;
    }
    BatchFacts batch = describe_batch();
    // This function routes the batch afresh, possibly to another log, and only the log that first
    // received a batch can recognize a duplicate of it. So a batch that may already have run must
    // not get here, unless running it twice is harmless.
    KVF_CHECK(!may_have_run_ || may_repeat(batch));
    RangeFacts range;
    if (wants_log(batch)) {
      range = locate();
      // age() leaves out the time during which a replica of the range reports being busy with slow
      // work. While this datacenter's replicas copy keys to catch up with the log, they report that
      // all the time, and age() would not grow. Use the plain elapsed time then.
      batch.age = range.is_site_copying ? node_.environment.now() - began_ : age();
    }
    take(next_step(batch, range, node_.settings));
  }

 private:
  void take(Step step) {
    switch (step) {
      case Step::Submit:
        submit({});
        break;
      case Step::PassBarrier:
        pass_barrier();
        break;
      case Step::Forward:
        forward(find_proxy());
        break;
      case Step::Wait:
        run_later();
        break;
      case Step::Split:
        split();
        break;
      case Step::RunUnordered:
        run_without_log();
        break;
      case Step::FailExcluded:
        results_.assign(batch_.size(),
                        {Outcome::NotExecuted, "this node is not a member of its ring"});
        answer();
        break;
      case Step::FailAbandoned:
        fail(Outcome::NotExecuted, "the client has disconnected");
        break;
      case Step::FailWithoutLogs:
        fail(Outcome::NotExecuted,
             "transactions and blocking commands need an `ordering_datacenter` other than `local`");
        break;
      case Step::FailBeforeLogs:
        fail(Outcome::NotExecuted,
             "the ring has no logs yet; `kvferry ring status` shows what it is waiting for");
        break;
      case Step::FailUnavailable:
        fail(Outcome::NotExecuted);
        break;
    }
  }

  BatchFacts describe_batch() const {
    BatchFacts facts{.level = batch_.level,
                     .is_compound = batch_.is_compound || batch_.is_flush,
                     .is_abandoned = is_abandoned(),
                     .age = age(),
                     .save_time = node_.timeouts.slowest_save_time(node_.environment.now()),
                     .is_excluded = node_.members.is_excluded(),
                     .is_in_log_datacenter = layout_->is_local,
                     .orders_remote_writes = node_.settings.options.orders_remote_writes};
    if (!batch_.is_read()) {
      facts.kind = batch_.updates != 0 ? Operation::Kind::Update : Operation::Kind::Overwrite;
    }
    if (deadline_) {
      facts.is_past_deadline = node_.environment.now() > *deadline_;
    }
    if (!runner_.directory_.is_on()) {
      facts.logs = layout_->ranges.empty() ? BatchFacts::Logs::None : BatchFacts::Logs::Pending;
    }
    return facts;
  }

  /// Finds the log that serves the batch's keys, and describes its state. If one log serves all the
  /// keys, it also sets range_ and demand_.
  RangeFacts locate() {
    const std::size_t unlogged = count_unlogged();
    if (unlogged == batch_.size()) {
      return {.keys = RangeFacts::Keys::Unlogged};
    }
    range_ = unlogged == 0 ? find_common_range() : nullptr;
    if (range_ == nullptr) {
      return {.keys = RangeFacts::Keys::Spread};
    }
    // The batch may later fall back from the log to a separate Paxos for each key. With `unordered`
    // empty, each update (such as INCR) is then sent in a message of its own. A replica that can
    // still reach the log's leader can redirect an update into the log only if the update arrives
    // that way; see Dispatcher::belongs_in_log().
    batch_.unordered.clear();
    demand_ = {demand_of(*layout_->layout, batch_.level, layout_->datacenter,
                         range_->range->local_datacenter())
                   .datacenters};
    RangeFacts facts = describe_range(runner_.routes_.route_of(*range_));
    facts.is_held = runner_.routes_.is_holding();
    facts.is_site_copying = !layout_->is_local && runner_.directory_.is_site_copying(*range_);
    facts.needs_proxy = !batch_.is_flush && find_proxy() != 0;
    facts.needs_barrier = !batch_.is_flush && barrier_datacenters() != 0 &&
                          node_.settings.has(Safeguard::UnorderedBarrier);
    return facts;
  }

  RangeFacts describe_range(const Route& route) const {
    const LogDirectory& directory = runner_.directory_;
    const Range& range = *range_->range;
    const std::vector<NodeId>& voters = range_->voters;
    const RangeStatus* const sole =
        voters.size() == 1 ? directory.status_of(voters.front(), *range_) : nullptr;
    return {.is_leaderless = route.submitter.is_leaderless(),
            .is_sole_voter_behind = sole != nullptr && !sole->is_current,
            .lacks_voters =
                is_dc_one() && !directory.has_majority(voters) && !node_.peers.is_settling(),
            .lacks_writable_stores = lacks_writable_stores(),
            .lacks_quorum = !node_.peers.can_reach(range, demand_) && !node_.peers.is_settling(),
            .spans_datacenters = demand_.datacenters != only_datacenter(range.local_datacenter()),
            .is_fenced = runner_.fence_.is_fenced(),
            .is_failing_over = directory.ordering().stage == Ordering::Stage::Moving};
  }

  /// Returns the datacenters whose replicas must be asked, before the batch runs, for writes of its
  /// keys that did not go through the log. The batch must see those writes, and the log's leader
  /// may lack them.
  DatacenterSet barrier_datacenters() const {
    const DatacenterSet all =
        demand_.datacenters | only_datacenter(range_->range->local_datacenter());
    return runner_.failover_.may_lack_unordered_writes(*range_)
               ? all
               : all & ~only_datacenter(layout_->datacenter);
  }

  /// Returns how long the batch has waited since it began, or since a replica of its range was last
  /// busy with slow work, whichever is shorter. Once the batch is older than log::kBusyWaitMax,
  /// busy replicas are ignored.
  base::SteadyTime::duration age() const {
    const base::SteadyTime now = node_.environment.now();
    base::SteadyTime since = began_;
    if (range_ != nullptr && now - began_ >= node_.settings.log.heartbeat_interval &&
        now - began_ < log::kBusyWaitMax) {
      for (const Owner& owner : range_->range->owners) {
        since = std::max(since, node_.timeouts.busy_until(owner.id));
      }
    }
    return now - std::min(since, now);
  }
  bool is_dc_one() const { return batch_.level == ring::Consistency::DcOne; }
  bool is_fenced() const { return !batch_.is_read() && runner_.fence_.is_fenced(); }

  /// Counts the batch's requests that must run without a log. Their keys belong to a bucket type (a
  /// class of keys with its own settings) whose writes are ordered in another datacenter than the
  /// one that leads the logs.
  std::size_t count_unlogged() const {
    std::size_t count = 0;
    if (!node_.buckets.all().empty()) {
      LogRequest request;
      for_each_in(batch_.requests, request, [&] { count += is_unlogged(request) ? 1U : 0U; });
    }
    return count;
  }

  bool is_unlogged(const LogRequest& request) const {
    return !batch_.is_compound && runner_.directory_.has_unlogged(request.keys);
  }

  void run_later() {
    node_.environment.after(node_.settings.log.repeat_interval,
                            [self = shared_from_this()] { self->run(); });
  }

  /// Returns the range that holds all keys of `request`, or null if they are in several ranges.
  const LogRange* range_of(const LogRequest& request) const {
    const Layout& layout = *layout_->layout;
    const Range& range = layout.range_of(request.keys.front());
    const bool is_common =
        std::ranges::all_of(std::span(request.keys).subspan(1),
                            [&](std::string_view key) { return &layout.range_of(key) == &range; });
    return is_common ? &layout_->ranges[range.index] : nullptr;
  }

  const LogRange* find_common_range() const {
    if (layout_->ranges.size() == 1) {
      return layout_->ranges.data();
    }
    std::optional<const LogRange*> common;
    LogRequest request;
    for_each_in(batch_.requests, request, [&] {
      const LogRange* const range = range_of(request);
      common = common.value_or(range) == range ? range : nullptr;
    });
    return common.value_or(nullptr);
  }

  bool lacks_writable_stores() const {
    const std::vector<NodeId>& voters = range_->voters;
    const auto is_read_only = [this](NodeId id) { return node_.peers.refuses_writes(id); };
    const auto is_writable = [&](NodeId id) {
      return node_.peers.is_responsive(id) && !is_read_only(id);
    };
    return std::ranges::any_of(voters, is_read_only) &&
           2 * std::ranges::count_if(voters, is_writable) <= std::ssize(voters);
  }

  /// If the leaders cannot send their answers to this node, returns a replica in this datacenter to
  /// which the batch can be forwarded. Otherwise, or if there is no such replica, it returns 0.
  NodeId find_proxy() const {
    if (runner_.transport_.is_reachable()) {
      return 0;
    }
    for (const Owner& owner : range_->range->owners) {
      const NodeStatus* const status = node_.peers.status(owner.id);
      if (status != nullptr && !status->is_stopping &&
          owner.datacenter == range_->range->local_datacenter() &&
          node_.peers.is_responsive(owner.id)) {
        return owner.id;
      }
    }
    return 0;
  }

  void forward(NodeId proxy) {
    KVF_AUDIT(proxy != 0);
    if (batch_.waiter != nullptr) {
      batch_.waiter->proxy = proxy;
    }
    const auto has_one_reply = [](const SubmitReply& one) { return one.replies.size() == 1; };
    node_.messenger.call(
        proxy, Forward{batch_.level, std::move(batch_.requests)},
        [this, self = shared_from_this(), has_one_reply](ForwardReply* reply, bool may_have_run) {
          if (reply == nullptr || reply->results.size() != batch_.size() ||
              !std::ranges::all_of(reply->results, has_one_reply)) {
            fail(may_have_run && !batch_.is_read() ? Outcome::Unknown : Outcome::NotExecuted);
            return;
          }
          for (SubmitReply& result : reply->results) {
            results_.push_back({result.outcome > Outcome::Done ? Outcome::Unknown : result.outcome,
                                std::move(result.replies.front())});
          }
          answer();
        });
  }

  void pass_barrier() {
    std::set<std::string_view> keys;
    LogRequest request;
    for_each_in(batch_.requests, request,
                [&] { keys.insert(request.keys.begin(), request.keys.end()); });
    find_unordered_writes(
        node_, {keys.begin(), keys.end()}, batch_.level, barrier_datacenters(),
        [this, self = shared_from_this()](std::optional<std::vector<Record>> needs) {
          if (needs && layout_ == runner_.directory_.layout() && !runner_.routes_.is_holding()) {
            submit(std::move(*needs));
          } else {
            run_later();
          }
        });
  }

  void submit(std::vector<Record> needs) {
    KVF_CHECK(range_ != nullptr);
    log::Submission submission{.is_read = batch_.is_read(),
                               .is_bulk = !is_dc_one(),
                               .home = range_->range->owners.front().id,
                               .needs = std::move(needs),
                               .requests = std::move(batch_.requests),
                               .is_compound = batch_.is_compound,
                               .is_flush = batch_.is_flush,
                               .flush_scope = batch_.flush_scope};
    submission.has_watched_keys =
        batch_.is_compound &&
        examine(submission.requests).value_or(RequestTraits{}).has_watched_keys;
    if (may_repeat(describe_batch())) {
      // The batch is safe to run twice, so give it a deadline. After the deadline the log's leader
      // refuses the batch, and this node may run it directly on the replicas, without the log. A
      // large batch gets a later deadline, so that it has time to reach the leader.
      const std::string& requests = submission.requests;
      deadline_ = began_ + leader_change_time(node_.settings) +
                  transfer_time(requests.size() + weight_of_requests(requests));
      submission.deadline_unix_ms =
          node_.environment.unix_ms() +
          std::chrono::floor<base::Millis>(*deadline_ - node_.environment.now()).count();
    }
    for (std::size_t member = 0; member < range_->group.members.size(); ++member) {
      if (demand_.includes(range_->members[member].datacenter)) {
        submission.datacenters |= only_datacenter(range_->group.members[member].datacenter);
      }
    }
    route_ = &runner_.routes_.route_of(*range_);
    route_->submitter.submit(std::move(submission), shared_from_this(), node_.environment.now());
    runner_.routes_.touch(*route_);
  }

  bool is_abandoned() const override {
    return batch_.waiter != nullptr &&
           (batch_.is_flush ? batch_.waiter->has_left() : batch_.waiter->is_abandoned.load());
  }

  bool gives_up(bool is_sent) override {
    SubmissionFacts submission{.is_sent = is_sent};
    if (const std::optional<base::SteadyTime> retired_at = route_->retired_at) {
      submission.retired_for = node_.environment.now() - *retired_at;
      submission.extra_time = node_.timeouts.time_to_finish(node_.environment.now());
    }
    const Review review =
        review_submission(describe_batch(), describe_range(*route_), submission, node_.settings);
    if (review == Review::LeaveLog) {
      route_->submitter.forget_leader();
    }
    return review != Review::Keep;
  }

  void finish(log::SubmissionResult ended) override {
    batch_.requests = std::move(ended.requests);
    if (!ended.store_error.empty()) {
      store_error_ = std::move(ended.store_error);
    }
    if (ended.breaks_stores) {
      fail(batch_.is_read() ? Outcome::NotExecuted : Outcome::Unknown);
      return;
    }
    if (ended.outcome != Outcome::Done) {
      may_have_run_ = may_have_run_ || ended.outcome == Outcome::Unknown;
      if (may_have_run_ && !may_repeat(describe_batch())) {
        // The write may have run already. Submitting it again would give it a new id, so the leader
        // would not recognize the duplicate and could run it a second time.
        fail(Outcome::Unknown);
      } else {
        run();
      }
      return;
    }
    std::size_t count = 0;
    std::string_view reply;
    const bool is_sound = for_each_in(ended.replies, reply, [&] { ++count; });
    if (!is_sound || count != batch_.size()) {
      node_.messenger.report_malformed(MessageType::Log);
      fail(Outcome::Unknown);
      return;
    }
    if (is_fenced()) {
      await_confirmation(std::move(ended.replies),
                         node_.environment.now() + node_.settings.retry_window);
    } else {
      succeed(std::move(ended.replies));
    }
  }

  /// Holds back the replies to a write while this node is fenced, which means that it cannot rule
  /// out that another datacenter has taken over the logs. A node that has stalled, for example on a
  /// command with very many keys, is fenced until a peer has answered it again. A takeover during
  /// the stall would undo the write, so the client must get no acknowledgement before that answer.
  void await_confirmation(std::string replies, base::SteadyTime deadline) {
    if (layout_ != runner_.directory_.layout() || node_.environment.now() >= deadline) {
      fail(Outcome::Unknown);
    } else if (is_fenced()) {
      node_.environment.after(
          node_.settings.log.repeat_interval,
          [self = shared_from_this(), held = std::move(replies), deadline]() mutable {
            self->await_confirmation(std::move(held), deadline);
          });
    } else {
      succeed(std::move(replies));
    }
  }

  void succeed(std::string replies) {
    KVF_CHECK(!is_fenced());
    node_.counters.leader_overwrites += batch_.overwrites;
    done_({.replies = std::move(replies)});
  }

  void fail(Outcome outcome, std::string cause = {}) {
    node_.counters.leader_overwrites += batch_.overwrites;
    if (cause.empty() && range_ != nullptr && lacks_writable_stores()) {
      const std::string& own = node_.state.figures().write_refusal;
      cause = "too many stores refuse writes" + (own.empty() ? "" : ": " + own);
    }
    if (cause.empty() && !store_error_.empty()) {
      cause = "a store has lost its connection while it ran this request: " +
              base::printable(store_error_);
    }
    if (cause.empty() && is_fenced()) {
      cause = "this datacenter is fenced until it reaches another one";
    }
    if (cause.empty() && range_ != nullptr && !layout_->is_local &&
        node_.peers.can_reach(*range_->range, demand_) &&
        runner_.directory_.is_site_copying(*range_)) {
      cause = "this datacenter is catching up with the ordering datacenter";
    }
    results_.assign(batch_.size(), {outcome, cause});
    answer();
  }

  void answer() {
    KVF_AUDIT(results_.size() == batch_.size());
    BatchResult result{.stopped_at = stopped_at_};
    for (const auto& [outcome, reply] : results_) {
      Encoder(result.replies).put(reply);
      result.outcomes.push_back(outcome == Outcome::NotExecuted && may_have_run_ ? Outcome::Unknown
                                                                                 : outcome);
    }
    done_(std::move(result));
  }

  void run_without_log() {
    std::vector<Operation> operations = operations_of(batch_);
    std::string().swap(batch_.requests);
    runner_.unordered_.run(std::move(operations),
                           [self = shared_from_this()](std::vector<OperationResult>&& results) {
                             self->results_ = std::move(results);
                             self->answer();
                           });
  }

  /// Splits the batch into one part for each range, and runs the parts. The requests of a range
  /// that must run without its log (see count_unlogged()) form a part of their own. If the ring has
  /// changed so that one request's keys lie in several ranges, that request and all later ones do
  /// not run, and stopped_at_ is set.
  void split() {
    std::map<std::pair<std::uint32_t, bool>, std::pair<RequestBatch, std::vector<std::size_t>>>
        pieces;
    std::size_t index = 0;
    LogRequest request;
    for_each_in(batch_.requests, request, [&] {
      const LogRange* const range = range_of(request);
      if (range == nullptr || stopped_at_) {
        stopped_at_ = index;
        return;
      }
      auto& [part, indexes] = pieces[{range->range->index, is_unlogged(request)}];
      part.level = batch_.level;
      add_request(part, request);
      indexes.push_back(index++);
    });
    results_.resize(batch_.size());
    const auto join = Join::start([self = shared_from_this()](bool) { self->answer(); });
    for (auto& [place, part] : pieces) {
      runner_.start(std::move(part.first), [this, indexes = std::move(part.second),
                                            step = join->branch()](BatchResult&& result) {
        std::vector<OperationResult> results = unpack_results(result);
        for (std::size_t i = 0; i < indexes.size(); ++i) {
          results_[indexes[i]] = std::move(results[i]);
        }
        step(true);
      });
    }
    join->close();
  }

  BatchRunner& runner_;
  NodeContext& node_;
  RequestBatch batch_;
  BatchHandler done_;
  base::SteadyTime began_;
  // After this time the leader refuses the batch, and this node may run the batch again without the
  // log. It is set only for a batch that is safe to run twice (may_repeat()).
  std::optional<base::SteadyTime> deadline_;
  std::shared_ptr<const LogLayout> layout_;
  const LogRange* range_ = nullptr;
  // The route to which the batch was submitted. It is valid only until that submission ends.
  Route* route_ = nullptr;
  Demand demand_;
  // One result for each request. It stays empty if the log answers the batch as a whole.
  std::vector<OperationResult> results_;
  std::optional<std::size_t> stopped_at_;

  // The error of the last store that lost its connection while it ran this batch.
  std::string store_error_;
  bool may_have_run_ = false;
};

void BatchRunner::start(RequestBatch batch, BatchHandler done) {
  std::make_shared<PendingBatch>(*this, std::move(batch), std::move(done))->run();
}

}  // namespace kvferry::convergence
