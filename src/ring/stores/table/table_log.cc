// Implements TableStore::execute() and TableStore::apply(), which run the batches of a range's log.
#include <algorithm>
#include <limits>
#include <utility>

#include "core/base/check.h"
#include "ring/stores/strings/application.h"
#include "ring/stores/strings/execution.h"
#include "ring/stores/strings/logged_scripts.h"
#include "ring/stores/strings/peer_limit.h"
#include "ring/stores/table/table_store.h"

namespace kvferry::convergence {
namespace {

bool writes_key(const LogRequest& request, std::string_view /*key*/) noexcept {
  return request.kind != LogRequest::Kind::Read;
}
bool writes_key(const Effect& /*effect*/, const EffectKey& key) noexcept {
  return key.is_written;
}

bool writes_any_key(const LogRequest& request) noexcept {
  return request.kind != LogRequest::Kind::Read && is_script_command(request.command);
}
bool writes_any_key(const Effect& /*effect*/) noexcept {
  return false;
}

template <typename Element>
std::uint64_t new_record_bytes(const VersionTable& table, const Element& element) {
  // A script may create keys that it has not declared. It is therefore charged for one extra entry,
  // so that no script runs while the version table is full.
  std::uint64_t bytes = writes_any_key(element) ? VersionTable::cost_of(" ") : 0;
  for (const auto& key : element.keys) {
    if (writes_key(element, key) && !table.find(key_name(key))) {
      bytes += VersionTable::cost_of(key_name(key));
    }
  }
  return bytes;
}

/// Returns the script settings for a batch that runs in several round trips (see Rounds). Each
/// round trip has at most one script, and the event loop runs in between, so each script gets its
/// own time budget.
ScriptSetting setting_of_rounds(const NodeStoreOptions& options) {
  ScriptSetting setting{.hash_tag = options.hash_tag};
  setting.shares_time = false;
  return setting;
}

/// Tracks how much free memory the version table has for the keys that one operation adds.
class TableRoom {
 public:
  TableRoom(const VersionTable& table, std::uint64_t bytes, const LogWork& work)
      : table_(table), bytes_(bytes) {
    std::uint64_t work_bytes = 0;
    for (const LogStep& step : work.steps) {
      work_bytes += step.bytes.size();
    }
    // The requests need no individual check if the table would have room even if each byte of the
    // batch were a new key.
    is_ample_ = work_bytes * VersionTable::cost_of(" ") <= bytes;
  }

  template <typename Element>
  bool fits(const LogWork& work) const {
    std::uint64_t bytes = 0;
    for (StepCursor<Element> at(work.steps); !is_ample_ && at.next();) {
      bytes += new_record_bytes(table_, at.element());
    }
    return bytes <= bytes_;
  }
  /// Deducts the table memory that each request needs, in order. Returns the errors for the
  /// requests that do not fit, and for those whose value is too large for another node's store.
  Refusals admit(const LogWork& work, const Dialect& dialect, bool is_redis) {
    const bool may_run_out = !is_ample_ && work.is_forced;
    if (!may_run_out && work.peer_item_bytes_max == 0) {
      return {};
    }
    std::string error;
    return find_refusals(work.steps, [&](const StepCursor<LogRequest>& at) -> std::string_view {
      error = peer_limit_error(at.element(), work.peer_item_bytes_max, is_redis);
      if (!error.empty() || !may_run_out) {
        return error;
      }
      const std::uint64_t bytes = new_record_bytes(table_, at.element());
      if (bytes > bytes_) {
        return dialect.error_of(Refusal::TableFull);
      }
      bytes_ -= bytes;
      return {};
    });
  }

 private:
  const VersionTable& table_;
  std::uint64_t bytes_;
  bool is_ample_ = false;
};

}  // namespace

/// Implements Items for a store that answers asynchronously. The caller makes its calls twice. The
/// first pass only collects the commands to send. After replay(), the same calls return the
/// replies.
class TableStore::Pipeline final : public Items {
 public:
  explicit Pipeline(TableStore& store) noexcept : store_(store) {}
  virtual ~Pipeline() = default;

  void collect() noexcept {
    is_replaying_ = false;
    count_ = 0;
  }
  std::size_t count() const noexcept { return count_; }
  void replay(Replies replies) noexcept {
    is_replaying_ = true;
    replies_ = replies;
  }
  bool is_lost() const noexcept { return replies_.is_lost; }

  /// Undoes a batch whose replies were lost. Restores the keys' old versions, and schedules their
  /// items for deletion, as if the batch had not run and its keys had been evicted.
  template <typename Element>
  void undo(const LogWork& work) {
    for (StepCursor<Element> at(work.steps); at.next();) {
      // A script may have written any key, and only its lost reply named those keys. No version in
      // the table can be trusted, so the next Store::open() drops them all.
      if (writes_any_key(at.element())) {
        store_.must_drop_records_ = true;
        replaced_.clear();
      }
    }
    for (; !replaced_.empty(); replaced_.pop_back()) {
      const auto& [key, entry] = replaced_.back();
      if (entry && store_.table_.find(key)) {
        store_.table_.put(key, *entry);
      } else {
        store_.table_.erase(key);
      }
    }
    for (StepCursor<Element> at(work.steps); at.next();) {
      for (const auto& key : at.element().keys) {
        if (writes_key(at.element(), key) && store_.dialect_.can_store(key_name(key))) {
          store_.unsettled_keys_.emplace_back(key_name(key));
        }
      }
    }
  }

  std::string_view run(const StoreCommand& command) override {
    if (!is_replaying_) {
      store_.dialect_.append_database(store_.commands_, command.database);
      store_.commands_ += command.text;
      ++count_;
    }
    return is_replaying_ && !is_lost() ? replies_.next() : "\r\n";
  }
  Probed probe(std::string_view key, bool with_value, Expiry expected) override {
    if (is_replaying_) {
      return store_.take_probe(key, with_value, replies_, expected);
    }
    count_ += store_.append_probe(key, with_value);
    return {};
  }
  std::optional<TableEntry> find_record(std::string_view key) override {
    return store_.table_.find(key);
  }
  std::optional<TableEntry> swap_record(std::string_view key, const TableEntry& entry) override {
    return replaced_.emplace_back(key, store_.table_.put(key, entry)).second;
  }
  void prefetch(std::span<const std::string_view> keys, bool /*with_records*/) override {
    store_.table_.prefetch(keys);
  }

 private:
  TableStore& store_;
  bool is_replaying_ = false;
  std::size_t count_ = 0;
  Replies replies_;
  std::vector<std::pair<std::string_view, std::optional<TableEntry>>> replaced_;
};

/// Runs one execute() on a store that answers asynchronously, normally in one round trip. Another
/// round trip follows each script, and precedes each CAS condition that depends on an earlier
/// reply.
class TableStore::Rounds : public std::enable_shared_from_this<Rounds> {
 public:
  Rounds(TableStore& store, const LogWork& work, Refusals refusals, Done<LogExecuted> done)
      : store_(store),
        work_(work),
        done_(std::move(done)),
        pipeline_(store),
        execution_(work, store.context_.options.is_redis, store.unix_ms(), std::move(refusals),
                   setting_of_rounds(store.context_.options), StringExecution::StoreKind::Cache),
        unsent_(work.steps),
        answered_(work.steps),
        has_unsent_(unsent_.next()) {}

  void send() {
    collect();
    // A round trip without any request would repeat forever, and block all other operations.
    KVF_CHECK(!has_unsent_ || !sent_.empty());
    StoreChannel::OnReplies done = [self = shared_from_this()](Replies replies) {
      self->on_replies(replies);
    };
    if (holds_gate_) {
      store_.send_past_gate(pipeline_.count(), std::move(done));
    } else {
      holds_gate_ = has_unsent_;
      store_.send_commands(pipeline_.count(), std::move(done), holds_gate_);
    }
  }

 private:
  struct Sent {
    CommandPlan plan;
    std::size_t first_reply = 0;
  };

  void collect() {
    pipeline_.collect();
    sent_.clear();
    changing_.clear();
    for (; has_unsent_; has_unsent_ = unsent_.next()) {
      if (!sent_.empty() && sent_.back().plan.change == CommandPlan::Change::Scripted) {
        // No request follows a script in the same round trip, because the script's result decides
        // whether the next script may run.
        return;
      }
      const LogRequest& request = unsent_.element();
      const CommandPlan plan = execution_.plan(unsent_, pipeline_);
      if (plan.notes.may_change_item || plan.notes.may_create_item) {
        // The node decides CAS conditions before it sends the commands. A condition that holds now
        // must wait for the next round trip if an earlier request of this round trip may change its
        // key. A condition that fails now would fail later too, because no client knows the new CAS
        // values.
        const std::uint64_t hash = hash_bytes(request.keys.front());
        if (plan.notes.matches_cas && std::ranges::count(changing_, hash) != 0) {
          return;
        }
        changing_.push_back(hash);
      }
      sent_.push_back({plan, pipeline_.count()});
      execution_.rehearse(request, plan, pipeline_);
    }
  }

  void on_replies(Replies replies) {
    pipeline_.replay(replies);
    for (std::size_t i = 0; i < sent_.size() && !pipeline_.is_lost() && answered_.next(); ++i) {
      pipeline_.replay({.all = replies.all.subspan(sent_[i].first_reply)});
      execution_.run(answered_, sent_[i].plan, pipeline_);
    }
    if (pipeline_.is_lost()) {
      pipeline_.undo<LogRequest>(work_);
    } else if (has_unsent_) {
      send();
      return;
    } else if (!work_.hard_state.empty()) {
      store_.set_hard_state(work_);
    }
    done_(pipeline_.is_lost() ? LogExecuted{} : execution_.take_result());
    if (holds_gate_) {
      store_.gate_.release(store_.channel(), pipeline_.is_lost());
    }
  }

  TableStore& store_;
  const LogWork work_;
  Done<LogExecuted> done_;
  Pipeline pipeline_;
  StringExecution execution_;
  StringExecution::Cursor unsent_;
  StringExecution::Cursor answered_;
  bool has_unsent_;
  bool holds_gate_ = false;
  std::vector<Sent> sent_;
  // The hashes of the keys that the current round trip may change.
  std::vector<std::uint64_t> changing_;
};

std::uint64_t TableStore::table_room_bytes() const noexcept {
  if (table_bytes_max_ == 0) {
    return std::numeric_limits<std::uint64_t>::max();
  }
  return table_bytes_max_ - std::min(table_bytes_max_, table_.bytes() + reserved_bytes_);
}

void TableStore::set_hard_state(const LogWork& work) {
  if (work.hard_state.empty()) {
    hard_states_.erase(work.slot);
  } else {
    hard_states_[work.slot] = work.hard_state;
  }
}

template <typename Result, typename Run>
void TableStore::run_directly(Done<Result> done, Run run) {
  auto run_now = [this, task = std::move(run)]() mutable {
    Items& items = *direct_items();
    Result result = task(items);
    items.set_isolated(false);
    return result;
  };
  if (!gate_.is_held() && outstanding_groups() == finished_groups_) {
    answer_later(run_now(), std::move(done));
    return;
  }
  // Earlier operations are outstanding, so the batch waits for them, and then runs by synchronous
  // calls into the store. If it were queued as separate commands instead, other threads could read
  // between those commands.
  gate_.send(channel(), {}, 0, true,
             [this, task = std::move(run_now), finish = std::move(done)](Replies replies) mutable {
               finish(replies.is_lost ? Result{StoreOutcome::Failed} : task());
               gate_.release(channel(), replies.is_lost);
             });
}

void TableStore::execute(const LogWork& work, Done<LogExecuted> done) {
  TableRoom room(table_, table_room_bytes(), work);
  if (!work.is_forced && !room.fits<LogRequest>(work)) {
    answer_later(LogExecuted{.outcome = StoreOutcome::Rejected, .is_full = true}, std::move(done));
    return;
  }
  Refusals refusals = room.admit(work, dialect_, context_.options.is_redis);
  if (!is_direct()) {
    std::make_shared<Rounds>(*this, work, std::move(refusals), std::move(done))->send();
    return;
  }
  run_directly(std::move(done), [this, work, refused = std::move(refusals)](Items& items) mutable {
    StringExecution execution(work, context_.options.is_redis, unix_ms(), std::move(refused),
                              ScriptSetting{.hash_tag = context_.options.hash_tag},
                              StringExecution::StoreKind::Cache);
    execution.run_all(items, [](const StringExecution::Cursor& /*at*/) { return true; });
    if (!work.hard_state.empty()) {
      set_hard_state(work);
    }
    return execution.take_result();
  });
}

void TableStore::apply(const LogWork& work, Done<LogApplied> done) {
  if (!work.is_forced && !TableRoom(table_, table_room_bytes(), work).fits<Effect>(work)) {
    answer_later(LogApplied{.outcome = StoreOutcome::Rejected}, std::move(done));
    return;
  }
  if (is_direct()) {
    run_directly(std::move(done), [this, work](Items& items) {
      StringApplication application(work, context_.options.is_redis, unix_ms());
      LogApplied applied = application.run(items);
      application.discard_missed(items);
      set_hard_state(work);
      return applied;
    });
    return;
  }
  StringApplication application(work, context_.options.is_redis, unix_ms());
  Pipeline pipeline(*this);
  // A batch with writes that depend on the old value, such as APPEND, blocks all other operations.
  // If this follower lacks the key of such a write, the write may create a wrong value, and nothing
  // may read that value before the node has deleted it. A plain overwrite never leaves a wrong
  // value.
  const bool is_exclusive = !application.rehearse(pipeline);
  send_commands(
      pipeline.count(),
      [this, work, is_exclusive, finish = std::move(done)](Replies replies) mutable {
        LogApplied applied = on_applied(work, replies);
        const bool is_lost = applied.outcome == StoreOutcome::Failed;
        finish(std::move(applied));
        if (is_exclusive) {
          gate_.release(channel(), is_lost);
        }
      },
      is_exclusive);
}

LogApplied TableStore::on_applied(const LogWork& work, Replies replies) {
  StringApplication application(work, context_.options.is_redis, unix_ms());
  Pipeline pipeline(*this);
  pipeline.replay(replies);
  LogApplied applied = replies.is_lost ? LogApplied{} : application.run(pipeline);
  if (pipeline.is_lost()) {
    pipeline.undo<Effect>(work);
    return {};
  }
  set_hard_state(work);
  if (const auto& missed = application.missed_keys(); !missed.empty()) {
    pipeline.collect();
    application.discard_missed(pipeline);
    send_past_gate(pipeline.count(), [this, keys = std::vector<std::string>(
                                                missed.begin(), missed.end())](Replies last) {
      if (last.is_lost) {
        unsettled_keys_.insert(unsettled_keys_.end(), keys.begin(), keys.end());
      }
    });
  }
  return applied;
}

}  // namespace kvferry::convergence
