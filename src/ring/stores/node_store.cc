// PoolStore joins the ServerStores of a node's servers into one store. That store is open only
// while every server is open and the node is not suspended. PoolStore is the only class that fails
// the operations of a closed store, so a ServerStore need not check.
//
//   Starting --all servers are open--> Open <--> Closed
//       '--a server or an operation fails first----^
//
// The listener learns that the store is closed before the first operation fails.
#include "ring/stores/node_store.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/base/store_keys.h"
#include "ring/model/audit.h"
#include "ring/stores/clock_shift.h"
#include "ring/stores/command_reach.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/ring_time.h"
#include "ring/stores/saved_state.h"
#include "ring/stores/scripts/script_catalog.h"
#include "ring/stores/server_group.h"
#include "ring/stores/table/dialect.h"

namespace kvferry::convergence {
namespace {

class PoolStore final : public NodeStore {
 public:
  PoolStore(StoreContext context, StorePlace place)
      : context_(std::move(context)),
        place_(std::move(place)),
        answer_task_(net::Task::Callback::to<&PoolStore::run_answers>(this)),
        place_task_(net::Task::Callback::to<&PoolStore::apply_place>(this)) {}

  void open(StoreListener& listener) override {
    listener_ = &listener;
    context_.loop.defer(place_task_);
  }
  void relocate(const StorePlace& place) override {
    place_ = place;
    if (listener_ != nullptr) {
      context_.loop.defer(place_task_);
    }
  }
  void set_clock_correction(std::int64_t correction_ms) override {
    if (std::exchange(context_.clock_correction_ms, correction_ms) == correction_ms) {
      return;
    }
    for (std::size_t i = 0; i < members_.size(); ++i) {
      group_->server(i).clock_shift().on_ring_corrected(context_.ring_base_ms());
    }
  }

  void suspend(std::string_view reason) override {
    if (std::exchange(suspension_, std::string(reason)) == reason) {
      return;
    }
    if (reason.empty()) {
      was_suspended_ = true;
      on_member_opened();
      if (!is_open()) {
        report_closed("the store has not opened yet");
      }
      return;
    }
    // The servers reconnect by themselves, but the listener is not told that the store is open
    // until the suspension has ended.
    const bool was_open = std::exchange(stage_, Stage::Closed) == Stage::Open;
    listener_->on_store_closed(reason);
    if (was_open) {
      close_members(reason);
    }
  }

  void inspect(std::span<const std::string> keys, Detail detail, Done<Inspection> done) override {
    if (admit(done)) {
      group_->inspect(keys, detail, std::move(done));
    }
  }
  void read(std::span<const std::string> keys, std::string_view command,
            Done<Inspection> done) override {
    if (!is_open()) {
      fail_later(std::move(done));
    } else if (const std::optional<std::size_t> index = server_of_all(group_->layout(), keys)) {
      group_->server(*index).read(keys, command, group_->in_turn(*index, std::move(done)));
    } else {
      answer_later(Inspection{.outcome = StoreOutcome::Rejected,
                              .reply = std::string(keys_apart_error(context_.options.is_redis))},
                   std::move(done));
    }
  }
  void write(const Write& write, Done<Written> done) override {
    KVF_AUDIT(!write.keys.empty());
    KVF_AUDIT(write.before.empty() || write.before.size() == write.keys.size());
    if (!is_open()) {
      fail_later(std::move(done));
    } else if (const auto index = server_of_all(group_->layout(), write.keys)) {
      write_in_ring_time(group_->server(*index), write, group_->in_turn(*index, std::move(done)));
    } else {
      answer_later(Written{.outcome = StoreOutcome::Rejected,
                           .replies = {std::string(keys_apart_error(context_.options.is_redis))}},
                   std::move(done));
    }
  }
  std::optional<std::string> replay_form(std::string_view command,
                                         std::string_view reply) const override {
    return members_.empty() ? std::nullopt : group_->server(0).replay_form(command, reply);
  }
  bool may_write_other_keys(std::string_view command) const override {
    return context_.options.is_redis &&
           std::ranges::any_of(std::array{"eval", "evalsha", "fcall"}, [command](const char* name) {
             return has_command_name(command, name);
           });
  }
  bool may_read_other_keys(std::string_view command) const override {
    return !reads_only_named_keys(command, context_.options.is_redis);
  }
  std::optional<std::int64_t> added_elements(std::string_view command) const override {
    return elements_added_by(command);
  }

  void execute(const LogWork& work, Done<LogExecuted> done) override {
    // `provisional_state` is a stand-in that the store may save temporarily in place of
    // `hard_state` (the log's position and vote). A read-only batch saves no hard state, and so
    // must have no stand-in either.
    KVF_CHECK(work.provisional_state.empty() || !work.hard_state.empty());
    if (admit(done)) {
      group_->execute(work, std::move(done));
    }
  }
  void extend_timeout(base::Millis extra_time) override {
    for (std::size_t i = 0; is_open() && i < members_.size(); ++i) {
      group_->server(i).extend_timeout(extra_time);
    }
  }
  bool is_busy_with_script() override {
    bool is_busy = false;
    for (std::size_t i = 0; is_open() && i < members_.size(); ++i) {
      is_busy = group_->server(i).is_busy_with_script() || is_busy;
    }
    return is_busy;
  }
  void apply(const LogWork& work, Done<LogApplied> done) override {
    // Log entries must be stored together with the log position in `hard_state`. Otherwise the
    // follower would apply them again after a restart.
    const auto is_empty = [](const LogStep& step) { return step.bytes.empty(); };
    KVF_CHECK(!work.hard_state.empty() || std::ranges::all_of(work.steps, is_empty));
    if (admit(done)) {
      group_->apply(work, std::move(done));
    }
  }
  void load(const std::string& key, const LoadOptions& load_options, Done<Loaded> done) override {
    if (admit(done)) {
      group_->load(key, load_options, std::move(done));
    }
  }
  void install(const std::string& key, const Item& item, Done<StoreOutcome> done) override {
    if (admit(done)) {
      group_->install(key, item, std::move(done));
    }
  }
  void load_wave(std::vector<std::string> keys, const LoadOptions& load_options,
                 WaveDone<Loaded> done) override {
    if (is_open()) {
      group_->load_wave(std::move(keys), load_options, std::move(done));
    } else {
      NodeStore::load_wave(std::move(keys), load_options, std::move(done));
    }
  }
  void install_wave(std::vector<KeyedItem> items, WaveDone<StoreOutcome> done) override {
    if (is_open()) {
      group_->install_wave(std::move(items), std::move(done));
    } else {
      NodeStore::install_wave(std::move(items), std::move(done));
    }
  }
  void stage(const std::string& key, const Piece& piece, Done<StoreOutcome> done) override {
    if (is_open() && takes_pieces_) {
      group_->stage(key, piece, std::move(done));
    } else {
      answer_later(is_open() ? StoreOutcome::Rejected : StoreOutcome::Failed, std::move(done));
    }
  }
  void release_snapshot(const std::string& key, std::string_view cursor) override {
    if (is_open() && !cursor.empty()) {
      server_of(key).release_snapshot(key, cursor);
    }
  }
  std::string staging_refusal(const std::string& key, const Arrival& value) const override {
    return is_open() ? server_of(key).staging_refusal(key, value) : "";
  }
  std::string rejection_of(const std::string& key) const override {
    return is_open() ? server_of(key).rejection_of(key) : "";
  }
  void erase(const std::string& key, Done<StoreOutcome> done) override {
    install(key, Item{}, std::move(done));
  }
  void erase_tombstones(std::span<const std::string> keys, Done<StoreOutcome> done) override {
    if (is_open() && members_.size() == 1) {
      group_->server(0).erase_tombstones(keys, std::move(done));
    } else {
      NodeStore::erase_tombstones(keys, std::move(done));
    }
  }

  void list(std::span<const std::uint16_t> segments, Done<Listing> done) override {
    if (admit(done)) {
      group_->list(segments, std::move(done));
    }
  }
  void scan(const std::string& cursor, Done<ScanPage> done) override {
    if (admit(done)) {
      group_->scan(cursor, std::move(done));
    }
  }
  Removal removal_of(std::string_view key) const override {
    if (context_.options.is_redis) {
      return Store::removal_of(key);
    }
    return needs_base64(key) ? Removal{LogRequest::Kind::Update, "md " + base64_of(key) + " b\r\n"}
                             : Removal{.command = "delete " + std::string(key) + "\r\n"};
  }
  void browse(const KeyQuery& query, Done<Browsed> done) override {
    if (!is_open() || (!context_.options.is_redis && place_.durable == nullptr)) {
      answer_later(Browsed{is_open() ? StoreOutcome::Rejected : StoreOutcome::Failed},
                   std::move(done));
    } else {
      group_->browse(query, std::move(done));
    }
  }
  void save(std::string_view state, Done<StoreOutcome> done) override {
    store(state, false, std::move(done));
  }
  void check_wipe(Done<FlushRefusals> done) override {
    if (admit(done)) {
      group_->check_wipe(std::move(done));
    }
  }
  void wipe(std::string_view state, Done<StoreOutcome> done) override {
    store(state, true, std::move(done));
  }

  void clear(std::uint32_t database, std::string_view stamps, Done<StoreOutcome> done) override {
    if (is_open() && context_.options.is_redis) {
      group_->clear(database, stamps, std::move(done));
    } else {
      answer_later(is_open() ? StoreOutcome::Rejected : StoreOutcome::Failed, std::move(done));
    }
  }

  void begin_refill(bool is_damaged) override {
    for (std::size_t i = 0; i < members_.size(); ++i) {
      group_->server(i).begin_refill(is_damaged);
    }
    close_members("the node refills it from the other replicas");
  }
  void end_refill() override {
    for (std::size_t i = 0; i < members_.size(); ++i) {
      group_->server(i).end_refill();
    }
  }

 private:
  enum class Stage : std::uint8_t { Starting, Open, Closed };

  /// Listens to one server of the pool. It keeps the server's latest statistics, and what the
  /// server reported when it was last opened.
  struct Member final : StoreListener {
    Member(PoolStore& pool_store, std::size_t server_index)
        : owner(pool_store), index(server_index) {}
    virtual ~Member() = default;

    void on_store_opened(StoreOpening found) override {
      opening = std::move(found);
      is_open = true;
      owner.on_member_opened();
    }
    void on_store_closed(std::string_view reason) override {
      is_open = false;
      owner.on_member_closed(index, reason);
    }
    void on_store_measured(const ReplicaStoreStats& found) override {
      figures = found;
      owner.on_member_measured();
    }

    PoolStore& owner;
    const std::size_t index;
    bool is_open = false;
    StoreOpening opening;
    ReplicaStoreStats figures;
  };

  bool is_open() const noexcept { return stage_ == Stage::Open; }
  ServerStore& server_of(const std::string& key) const {
    return group_->server(group_->layout().server_of(key));
  }

  /// Returns whether the store is open. If the store is closed, this moves from `done`, and calls
  /// that callback later with the outcome Failed.
  template <typename Result>
  bool admit(Done<Result>& done) {
    if (is_open()) {
      return true;
    }
    fail_later(std::move(done));
    return false;
  }

  template <typename Result>
  void fail_later(Done<Result> done) {
    answer_later(Result{StoreOutcome::Failed}, std::move(done));
  }

  template <typename Result>
  void answer_later(Result result, Done<Result> done) {
    answers_.emplace_back([answer = std::move(result), finish = std::move(done)]() mutable {
      finish(std::move(answer));
    });
    context_.loop.defer(answer_task_);
  }

  void run_answers() {
    if (stage_ == Stage::Starting && listener_ != nullptr && !answers_.empty()) {
      report_closed("the store has not opened yet");
    }
    for (base::Callback<void()>& answer : std::exchange(answers_, {})) {
      answer();
    }
  }

  void report_closed(std::string_view reason) {
    stage_ = Stage::Closed;
    if (suspension_.empty()) {
      listener_->on_store_closed(reason);
    }
  }

  void apply_place() {
    if (group_ != nullptr && group_->layout().is_same_as(KeyLayout(context_.options, place_))) {
      for (std::size_t i = 0; i < members_.size(); ++i) {
        group_->server(i).update(place_, i);
      }
      return;
    }
    if (group_ != nullptr) {
      has_moved_keys_ = true;
      close_members("the store's servers or the placement of its keys have changed");
    }
    group_ = std::make_unique<ServerGroup>(context_, place_);
    members_.clear();
    for (std::size_t i = 0; i < group_->layout().server_count(); ++i) {
      group_->server(i).open(*members_.emplace_back(std::make_unique<Member>(*this, i)));
    }
    if (!group_->layout().problem().empty()) {
      report_closed(group_->layout().problem());
    }
  }

  /// Closes all servers, so that every outstanding operation ends, and every server reports its
  /// present content when it opens again.
  void close_members(std::string_view reason) {
    report_closed(reason);
    is_closing_members_ = true;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      group_->server(i).close(reason);
    }
    is_closing_members_ = false;
  }

  std::string labelled(std::size_t index, std::string_view text) const {
    const bool has_label = place_.pool != nullptr && index < place_.pool->options.servers.size();
    return (has_label ? place_.pool->options.servers[index].label + ": " : "") + std::string(text);
  }

  std::optional<std::int64_t> clock_lead_ms() const {
    std::vector<std::optional<std::int64_t>> leads_ms;
    leads_ms.reserve(members_.size());
    for (const std::unique_ptr<Member>& member : members_) {
      leads_ms.push_back(member->figures.clock_lead_ms);
    }
    return lead_of_pool(leads_ms);
  }

  void on_member_measured() {
    ReplicaStoreStats sum;
    sum.clock_lead_ms = clock_lead_ms();
    bool has_limit = true;
    for (const std::unique_ptr<Member>& member : members_) {
      const ReplicaStoreStats& part = member->figures;
      sum.items += part.items;
      sum.bytes += part.bytes;
      sum.limit_bytes += part.limit_bytes;
      sum.evictions += part.evictions;
      sum.slow_commit_ms = std::max(sum.slow_commit_ms, part.slow_commit_ms);
      sum.eviction_policy = std::max(sum.eviction_policy, part.eviction_policy);
      sum.is_on_disk = part.is_on_disk;
      // Only a server that the node runs itself reports these fields, and such a store has just one
      // server.
      sum.server = part.server;
      sum.disk_peak_bytes = part.disk_peak_bytes;
      sum.has_failed_rewrite = part.has_failed_rewrite;
      sum.memory_warning = part.memory_warning;
      sum.is_damaged = sum.is_damaged || part.is_damaged;
      sum.has_expiring_keys = sum.has_expiring_keys || part.has_expiring_keys;
      if (sum.item_bytes_max == 0 || part.item_bytes_max < sum.item_bytes_max) {
        sum.item_bytes_max = part.item_bytes_max;
      }
      if (part.table_room_bytes) {
        sum.table_room_bytes = sum.table_room_bytes.value_or(0) + *part.table_room_bytes;
      }
      sum.processes.insert(sum.processes.end(), part.processes.begin(), part.processes.end());
      has_limit = has_limit && part.limit_bytes != 0;
      if (!part.write_refusal.empty()) {
        sum.write_refusal = labelled(member->index, part.write_refusal);
      }
      if (part.copy_shortage_bytes > sum.copy_shortage_bytes) {
        sum.copy_shortage_bytes = part.copy_shortage_bytes;
        sum.copy_shortage = part.copy_shortage;
      }
      if (!part.scan_refusal.empty()) {
        sum.scan_refusal = labelled(member->index, part.scan_refusal);
      }
    }
    sum.limit_bytes = has_limit ? sum.limit_bytes : 0;
    listener_->on_store_measured(sum);
  }

  void on_member_closed(std::size_t index, std::string_view reason) {
    if (is_closing_members_) {
      return;
    }
    const std::string text = labelled(index, reason);
    if (is_open()) {
      close_members(text);
    } else {
      report_closed(text);
    }
  }

  void on_member_opened() {
    if (!suspension_.empty() || members_.empty() ||
        !std::ranges::all_of(members_, [](const auto& member) { return member->is_open; })) {
      return;
    }
    // Deliver the queued failures first. The listener must not see an operation fail after the
    // store has opened, if the operation failed while the store was closed.
    run_answers();
    StoreOpening opening = merge_openings();
    takes_pieces_ = opening.takes_pieces;
    stage_ = Stage::Open;
    listener_->on_store_opened(std::move(opening));
  }

  std::vector<StoredHardState> merge_hard_states() const {
    std::map<std::uint64_t, std::vector<std::string_view>> by_slot;
    for (const std::unique_ptr<Member>& member : members_) {
      for (const StoredHardState& hard_state : member->opening.hard_states) {
        by_slot[hard_state.slot].push_back(hard_state.bytes);
      }
    }
    std::vector<StoredHardState> merged;
    for (auto& [slot, values] : by_slot) {
      values.resize(std::max(values.size(), members_.size()));
      std::ranges::sort(values);
      values.erase(std::ranges::unique(values).begin(), values.end());
      for (const std::string_view value : values) {
        merged.push_back({slot, std::string(value)});
      }
    }
    return merged;
  }

  StoreOpening merge_openings() {
    KVF_CHECK(members_.size() == group_->layout().server_count());
    StoreOpening merged{.is_intact = !has_moved_keys_,
                        .has_records = false,
                        .has_data = std::exchange(was_suspended_, false),
                        .format = members_.front()->opening.format,
                        .hard_states = merge_hard_states(),
                        .syncs_writes = true,
                        .takes_pieces = true,
                        .takes_streams = true};
    std::vector<PoolState> states;
    for (const std::unique_ptr<Member>& member : members_) {
      const StoreOpening& opening = member->opening;
      std::optional<PoolState> state = unwrap_state<PoolState>(opening.state);
      // A restarted server may lack the last save of the node's state, because that save may have
      // failed. If more saves are missing, the server has loaded an outdated file, and counts as
      // having lost data.
      const bool has_reloaded = opening.has_reloaded && state && state->saves + 1 >= saves_;
      merged.has_reloaded = merged.has_reloaded || has_reloaded;
      merged.syncs_writes = merged.syncs_writes && opening.syncs_writes;
      const bool has_same_keys =
          state && state->placement == group_->layout().fingerprint(member->index);
      merged.is_intact = merged.is_intact && (opening.is_intact || has_reloaded) && has_same_keys;
      merged.takes_pieces = merged.takes_pieces && opening.takes_pieces;
      merged.takes_streams = merged.takes_streams && opening.takes_streams;
      merged.has_records = merged.has_records || opening.has_records;
      merged.has_data = merged.has_data || opening.has_data;
      merged.has_unclaimed_keys = merged.has_unclaimed_keys || opening.has_unclaimed_keys;
      merged.evicts = merged.evicts || opening.evicts;
      merged.was_bypassed = merged.was_bypassed || opening.was_bypassed;
      merged.has_only_records = merged.has_only_records || opening.has_only_records;
      merged.has_flash = merged.has_flash || opening.has_flash;
      merged.databases.intersect(opening.databases);
      merged.is_volatile = opening.is_volatile;
      if (opening.format != merged.format) {
        merged.format = kMixedFormat;
      }
      if (state) {
        states.push_back(std::move(*state));
      }
    }
    merged.databases.count = std::max(merged.databases.count, 1U);
    choose_state(states, merged);
    merged.has_reloaded = merged.has_reloaded && merged.is_intact;
    merged.is_intact = merged.is_intact && !merged.has_reloaded;
    return merged;
  }

  /// Chooses the node state to report when the servers have saved different ones: the latest state
  /// among those with the fewest wipes (flushes of all data). If a wipe has missed a server, that
  /// server's state makes the engine repeat the wipe.
  void choose_state(const std::vector<PoolState>& states, StoreOpening& merged) {
    const PoolState* chosen = nullptr;
    for (const PoolState& state : states) {
      merged.is_intact = merged.is_intact && state.wipes == states.front().wipes;
      wipes_ = std::max(wipes_, state.wipes);
      saves_ = std::max(saves_, state.saves);
      if (chosen == nullptr || state.wipes < chosen->wipes ||
          (state.wipes == chosen->wipes && state.saves > chosen->saves)) {
        chosen = &state;
      }
    }
    merged.state = chosen == nullptr ? "" : chosen->state;
  }

  void store(std::string_view state, bool wipes, Done<StoreOutcome> done) {
    if (!admit(done)) {
      return;
    }
    wipes_ += wipes ? 1U : 0U;
    PoolState saved{.wipes = wipes_, .saves = ++saves_, .state = std::string(state)};
    std::vector<std::string> states;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      saved.placement = group_->layout().fingerprint(i);
      states.push_back(wrap_state(saved));
    }
    group_->save(states, wipes, [this, finish = std::move(done)](StoreOutcome outcome) mutable {
      has_moved_keys_ = has_moved_keys_ && !(is_open() && outcome == StoreOutcome::Done);
      finish(StoreOutcome{outcome});
    });
  }

  StoreContext context_;
  StorePlace place_;
  StoreListener* listener_ = nullptr;
  std::vector<std::unique_ptr<Member>> members_;
  std::unique_ptr<ServerGroup> group_;
  std::vector<base::Callback<void()>> answers_;
  net::Task answer_task_;
  net::Task place_task_;
  // The reason why an operator has suspended the store, or empty if it is not suspended.
  std::string suspension_;
  // Whether an operator's suspension of the store has just ended. The next Store::open() must then
  // assume that the servers have keys, because keys may have been written to them since the node
  // last looked.
  bool was_suspended_ = false;
  Stage stage_ = Stage::Starting;
  bool takes_pieces_ = false;
  bool is_closing_members_ = false;
  // The assignment of keys to servers has changed since the last successful save().
  bool has_moved_keys_ = false;
  std::uint64_t wipes_ = 0;
  std::uint64_t saves_ = 0;
};

}  // namespace

std::unique_ptr<NodeStore> make_node_store(net::Loop& loop, call::CallPool& calls, base::Log& log,
                                           const NodeStoreOptions& options,
                                           const StorePlace& place) {
  return std::make_unique<PoolStore>(
      StoreContext{.loop = loop, .calls = calls, .log = log, .options = options}, place);
}

}  // namespace kvferry::convergence
