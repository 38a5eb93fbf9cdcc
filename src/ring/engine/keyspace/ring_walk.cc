#include "ring/engine/keyspace/ring_walk.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/protocol/resp/request_writer.h"
#include "ring/engine/keyspace/cluster_primaries.h"
#include "ring/engine/keyspace/walk_plan.h"
#include "ring/engine/paxos/client_request.h"
#include "ring/engine/ranges/coordinator/dispatcher.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/state/join.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/batch.h"

namespace kvferry::convergence {
namespace {

/// A scan of the ring fails if no replica returns the next page within this multiple of
/// Settings::retry_window.
constexpr int kWindowsWithoutPageMax = 2;

std::string bulk_reply(std::string_view word) {
  std::string reply;
  resp::write_bulk(word, [&reply](std::string_view piece) { reply += piece; });
  return reply;
}

std::string array_reply(const std::vector<std::string>& words) {
  std::string reply;
  resp::append_request(std::vector<std::string_view>(words.begin(), words.end()), reply);
  return reply;
}

KeyQuery query_of(const Operation& operation) {
  KeyQuery query;
  KVF_CHECK(decode(operation.command, query));
  return query;
}

/// Whether `reply`, the reply to a deletion, is a Redis or memcached error.
bool is_failed_removal(std::string_view reply) {
  return reply.starts_with('-') || reply.find("ERROR") != std::string_view::npos;
}

class RingWalk final : public std::enable_shared_from_this<RingWalk> {
 public:
  RingWalk(NodeContext& node, const LogDirectory& directory, Dispatcher& dispatcher,
           const Operation& operation, OperationHandler done)
      : node_(node),
        directory_(directory),
        dispatcher_(dispatcher),
        operation_(operation),
        query_(query_of(operation)),
        done_(std::move(done)),
        layout_(node.roster.layout()),
        plan_(make_plan()) {}

  void run() {
    if (operation_.lists_own_slots && query_.kind == Kind::Scan) {
      plan_.narrow_in_cursor(ranges_of_own_slots(node_, directory_));
    } else if (operation_.lists_own_slots && query_.kind != Kind::Elements) {
      plan_.narrow(ranges_of_own_slots(node_, directory_));
    }
    if (query_.cursor != 0) {
      plan_.resume(query_.cursor, [this](NodeId id) { return incarnation_of(id); });
    } else if (query_.kind == Kind::Random) {
      plan_.go_to(node_.environment.random() % plan_.range_count());
      passes_left_ = plan_.position().first == 0 ? 0 : 1;
    } else if (needs_every_rack() || may_miss_keys()) {
      passes_left_ = static_cast<std::uint32_t>(plan_.range().owners.size()) - 1;
      plan_.begin_in(passes_left_);
    }
    next_page();
  }

 private:
  using Kind = KeyQuery::Kind;

  WalkPlan make_plan() const {
    return {*layout_, query_.kind == Kind::Elements
                          ? std::span<const Range>(&layout_->range_of(query_.words[1]), 1)
                          : layout_->ranges()};
  }

  Stamp incarnation_of(NodeId id) const {
    return id == node_.self() ? node_.state.get().incarnation : node_.peers.incarnation(id);
  }

  /// Whether a flush that deletes key by key must list the keys of every rack. A class of keys (a
  /// bucket type) can have fewer replicas than there are racks, by its setting `n_val`, so no
  /// single rack is sure to have all keys.
  bool needs_every_rack() const {
    return query_.kind == Kind::Flush && query_.database == 0 &&
           std::ranges::any_of(node_.buckets.all(),
                               [](const ring::BucketType& one) { return one.replicas_max != 0; });
  }

  /// Whether a flush that deletes key by key could miss a key by listing only one replica of each
  /// range, so that it must list each reachable rack. One replica is known to have every
  /// acknowledged key only if the ring uses replicated logs and has a single datacenter. Even then,
  /// a recent DEL that bypassed the log may have removed a key from the listed replica, but not yet
  /// from the others.
  bool may_miss_keys() const {
    const auto has_unordered_writes = [this](const Range& range) {
      return node_.latest_unordered_in(range) > node_.settled().time;
    };
    return query_.kind == Kind::Flush &&
           (!directory_.is_on() || layout_->datacenters().size() > 1 ||
            std::ranges::any_of(layout_->ranges(), has_unordered_writes));
  }

  void next_page() {
    deadline_ = node_.environment.now() + (node_.settings.retry_window * kWindowsWithoutPageMax);
    retries_ = 0;
    attempt();
  }

  void attempt() {
    if (layout_->hash() != node_.layout().hash()) {
      const auto anew =
          std::make_shared<RingWalk>(node_, directory_, dispatcher_, operation_, std::move(done_));
      anew->has_deleted_ = has_deleted_;
      anew->run();
      return;
    }
    const WalkPosition& at = plan_.position();
    candidates_ = plan_.range().owners;
    std::erase_if(candidates_, [&](const Owner& owner) {
      return !node_.peers.is_responsive(owner.id) ||
             (owner.rack != at.home_rack && needs_every_rack());
    });
    // In a ring without replicated logs, a key may exist on one replica only. So a flush that
    // deletes key by key lists the racks in turn. If the current rack's replica is responsive, the
    // flush retries that replica instead of switching to another rack.
    const auto is_elsewhere = [&at](const Owner& owner) { return owner.rack != at.home_rack; };
    if (query_.kind == Kind::Flush && !directory_.is_on() &&
        !std::ranges::all_of(candidates_, is_elsewhere)) {
      std::erase_if(candidates_, is_elsewhere);
    }
    // Without replicated logs, an acknowledged key may be missing from a minority of the replicas.
    // So at consistency levels above DC_ONE, a flush that deletes key by key lists a range's keys
    // only if a majority of the range's replicas is reachable.
    if (query_.kind == Kind::Flush && !directory_.is_on() &&
        operation_.level != ring::Consistency::DcOne &&
        !node_.peers.can_reach(plan_.range(),
                               {only_datacenter(plan_.range().local_datacenter())})) {
      candidates_.clear();
    }
    // Prefer the replica that issued the scan's cursor, then replicas whose stores accept writes,
    // and then the rack whose keys are being listed. A replica whose store refuses writes may lag
    // behind the log, and be unable to catch up before it returns its keys.
    std::ranges::stable_sort(candidates_, {}, [&](const Owner& owner) {
      return std::tuple(owner.id != at.replica, node_.peers.refuses_writes(owner.id),
                        owner.rack != at.home_rack);
    });
    ask(0);
  }

  /// Whether a replica must catch up with the range's log before it returns a page of keys. It need
  /// not in the cases in which an ordinary read at the scan's consistency level would not go
  /// through the log either.
  bool awaits_logs(const Range& range) const {
    const bool is_dc_one = operation_.level == ring::Consistency::DcOne;
    if (!directory_.is_on()) {
      return true;
    }
    const LogLayout& logs = *directory_.layout();
    if (query_.kind == Kind::Elements) {
      return needs_log(Operation::Kind::Read, operation_.level, logs.is_local, false);
    }
    return !is_dc_one || directory_.has_majority(logs.ranges[range.index].voters) ||
           node_.peers.is_settling();
  }

  void ask(std::size_t candidate) {
    if (candidate == candidates_.size() || layout_->hash() != node_.layout().hash()) {
      retry();
      return;
    }
    const NodeId owner = candidates_[candidate].id;
    const WalkPosition& at = plan_.position();
    Browse request{.source = {layout_->hash(), at.incarnation},
                   .awaits_logs = owner != at.replica,
                   .query = query_};
    request.query.cursor = owner == at.replica ? at.store_cursor : 0;
    for (const Range* const range : plan_.stretch(owner)) {
      request.places.add(range->places);
      request.awaits_logs = request.awaits_logs && awaits_logs(*range);
    }
    node_.messenger.call(owner, request,
                         [this, self = shared_from_this(), owner, candidate](BrowseReply* reply) {
                           if (reply == nullptr) {
                             ask(candidate + 1);
                           } else {
                             on_page(owner, *reply);
                           }
                         });
  }

  void retry() {
    if (node_.environment.now() >= deadline_) {
      fail(Outcome::NotExecuted, "no replica of range " + name_of(plan_.range().places) +
                                     " is known to have all keys; see `kvferry ring status`");
      return;
    }
    const WalkPosition& at = plan_.position();
    if (at.incarnation != incarnation_of(at.replica)) {
      plan_.go_to(at.first);
    }
    node_.environment.after(retry_delay(node_, retries_++),
                            [self = shared_from_this()] { self->attempt(); });
  }

  void on_page(NodeId owner, BrowseReply& reply) {
    KeyPage& page = reply.page;
    if (!page.error.empty()) {
      answer(std::move(page.error));
      return;
    }
    stretch_count_ = page.count + (owner == plan_.position().replica ? stretch_count_ : 0);
    count_ += page.cursor == 0 ? stretch_count_ : 0;
    plan_.advance(owner, reply.incarnation, page.cursor);
    if (query_.kind == Kind::Scan || query_.kind == Kind::Elements) {
      const std::optional<std::uint64_t> cursor = plan_.cursor();
      answer(cursor ? "*2\r\n" + bulk_reply(std::to_string(*cursor)) + array_reply(page.words)
                    : "-ERR kvferry: the store's cursor is too large for a ring\r\n");
    } else if (page.words.empty()) {
      go_on();
    } else if (query_.kind == Kind::Random) {
      answer(bulk_reply(page.words[node_.environment.random() % page.words.size()]));
    } else if (query_.kind == Kind::Flush) {
      remove(page.words);
    } else {
      collect(page.words);
    }
  }

  void collect(std::vector<std::string>& keys) {
    for (std::string& key : keys) {
      key_bytes_ += sizeof(std::string) + key.size();
      keys_.push_back(std::move(key));
    }
    if (key_bytes_ <= kRingKeysBytesMax) {
      go_on();
    } else {
      answer("-ERR kvferry: too many keys match for one reply; use SCAN\r\n");
    }
  }

  void remove(const std::vector<std::string>& keys) {
    // Stop if the client has disconnected. It may be writing again, and this flush would delete its
    // new keys.
    if (operation_.has_left && operation_.has_left()) {
      fail(Outcome::NotExecuted, "the client has disconnected");
      return;
    }
    RequestBatch batch{.level = operation_.level};
    for (const std::string& key : keys) {
      const Removal removal = node_.store.removal_of(key);
      add_request(batch, {removal.kind, {key_name(query_.database, key)}, removal.command});
    }
    dispatcher_.submit(std::move(batch),
                       [this, self = shared_from_this()](const BatchResult& result) {
                         if (are_removals(unpack_results(result))) {
                           go_on();
                         } else {
                           fail(failure_.outcome, std::move(failure_.reply));
                         }
                       });
  }

  bool are_removals(const std::vector<OperationResult>& results) {
    bool are_all = true;
    for (const OperationResult& result : results) {
      has_deleted_ = has_deleted_ || result.outcome != Outcome::NotExecuted;
      if (result.outcome != Outcome::Done || is_failed_removal(result.reply)) {
        failure_ = result;
        are_all = false;
      }
    }
    return are_all;
  }

  void go_on() {
    if (!plan_.is_over()) {
      next_page();
    } else if (passes_left_ != 0) {
      --passes_left_;
      if (query_.kind == Kind::Flush) {
        plan_.begin_in(passes_left_);
      } else {
        plan_.go_to(0);
      }
      next_page();
    } else if (query_.kind == Kind::Keys) {
      std::ranges::sort(keys_);
      keys_.erase(std::ranges::unique(keys_).begin(), keys_.end());
      answer(array_reply(keys_));
    } else if (query_.kind == Kind::Count) {
      answer(std::string(resp::LengthLine(':', count_).text()));
    } else {
      answer(query_.kind == Kind::Random ? "$-1\r\n" : "");
    }
  }

  void answer(std::string reply) { done_({Outcome::Done, std::move(reply)}); }
  void fail(Outcome outcome, std::string reply) {
    done_({outcome == Outcome::NotExecuted && has_deleted_ ? Outcome::Unknown : outcome,
           std::move(reply)});
  }

  NodeContext& node_;
  const LogDirectory& directory_;
  Dispatcher& dispatcher_;
  const Operation operation_;
  const KeyQuery query_;
  OperationHandler done_;
  const std::shared_ptr<const Layout> layout_;
  WalkPlan plan_;
  // How many more passes over the ranges follow this one. A flush that deletes key by key may make
  // one pass per rack, and RANDOMKEY wraps around once.
  std::uint32_t passes_left_ = 0;

  std::vector<Owner> candidates_;  // The replicas to try for the next page, best first.
  base::SteadyTime deadline_{};
  unsigned retries_ = 0;

  // For DBSIZE, the keys in the ranges that have been counted completely. stretch_count_ has the
  // keys so far of the store that is being scanned.
  std::uint64_t count_ = 0;
  std::uint64_t stretch_count_ = 0;
  std::vector<std::string> keys_;
  std::size_t key_bytes_ = 0;
  OperationResult failure_;
  bool has_deleted_ = false;
};

}  // namespace

void walk_ring(NodeContext& node, const LogDirectory& directory, Dispatcher& dispatcher,
               const Operation& operation, OperationHandler done) {
  std::make_shared<RingWalk>(node, directory, dispatcher, operation, std::move(done))->run();
}

}  // namespace kvferry::convergence
