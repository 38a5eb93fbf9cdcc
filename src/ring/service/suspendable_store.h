// SuspendableStore: makes a store look closed to the engine while an operator has taken the node
// out of service. The replica then misses writes like one that is down, and is repaired afterwards.
// The engine versions the node's keys and repairs replicas. During a suspension every operation
// fails through its callback, which never runs before the call has returned.
//
// Threads: that of the engine.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "ring/model/environment.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class SuspendableStore final : public Store, private StoreListener {
 public:
  /// Both outlive this object.
  SuspendableStore(Store& store, Environment& environment)
      : store_(store), environment_(environment) {}

  /// An empty `reason` ends the suspension. Call it only after open().
  void suspend(std::string_view reason);

  void open(StoreListener& listener) override;
  void inspect(std::span<const std::string> keys, Detail detail, Done<Inspection> done) override {
    is_suspended() ? fail(std::move(done)) : store_.inspect(keys, detail, std::move(done));
  }
  void read(std::span<const std::string> keys, std::string_view command,
            Done<Inspection> done) override {
    is_suspended() ? fail(std::move(done)) : store_.read(keys, command, std::move(done));
  }
  void write(const Write& write, Done<Written> done) override {
    is_suspended() ? fail(std::move(done)) : store_.write(write, std::move(done));
  }
  std::optional<std::string> replay_form(std::string_view command,
                                         std::string_view reply) const override {
    return store_.replay_form(command, reply);
  }
  void execute(const LogWork& work, Done<LogExecuted> done) override;
  void apply(const LogWork& work, Done<LogApplied> done) override;
  void load(const std::string& key, const LoadTerms& terms, Done<Loaded> done) override {
    is_suspended() ? fail(std::move(done)) : store_.load(key, terms, std::move(done));
  }
  void install(const std::string& key, const Item& item, Done<StoreOutcome> done) override {
    is_suspended() ? fail(std::move(done), StoreOutcome::Failed)
                   : store_.install(key, item, std::move(done));
  }
  void erase(const std::string& key, Done<StoreOutcome> done) override {
    is_suspended() ? fail(std::move(done), StoreOutcome::Failed)
                   : store_.erase(key, std::move(done));
  }
  void list(std::uint32_t segment, Done<Listing> done) override {
    is_suspended() ? fail(std::move(done)) : store_.list(segment, std::move(done));
  }
  void scan(const std::string& cursor, Done<ScanPage> done) override {
    is_suspended() ? fail(std::move(done)) : store_.scan(cursor, std::move(done));
  }
  void browse(const KeyQuery& query, Done<Browsed> done) override {
    is_suspended() ? fail(std::move(done)) : store_.browse(query, std::move(done));
  }
  void save(std::string_view state, Done<StoreOutcome> done) override {
    is_suspended() ? fail(std::move(done), StoreOutcome::Failed)
                   : store_.save(state, noting(state, false, std::move(done)));
  }
  void check_wipe(Done<FlushRefusals> done) override {
    is_suspended() ? fail(std::move(done)) : store_.check_wipe(std::move(done));
  }
  void wipe(std::string_view state, Done<StoreOutcome> done) override {
    is_suspended() ? fail(std::move(done), StoreOutcome::Failed)
                   : store_.wipe(state, noting(state, true, std::move(done)));
  }

 private:
  bool is_suspended() const noexcept { return !reason_.empty() || is_resuming_; }

  template <typename Result>
  void fail(Done<Result> done, Result failure = {}) {
    environment_.after(base::Millis(0),
                       [done = std::move(done), failure]() mutable { done(std::move(failure)); });
  }
  /// Keeps `opening_` equal to what the store would report if it opened now.
  Done<StoreOutcome> noting(std::string_view state, bool wipes, Done<StoreOutcome> done);
  template <typename Result>
  Done<Result> noting(const LogWork& work, Done<Result> done);
  void note_hard_state(std::uint64_t slot, std::string_view hard_state);
  /// A suspension ends only when no hard state is being written, so that the opening has the
  /// latest.
  void resume_if_due();

  void on_store_opened(StoreOpening opening) override;
  void on_store_closed(std::string_view reason) override;
  void on_store_measured(const StoreFigures& figures) override {
    listener_->on_store_measured(figures);
  }

  Store& store_;
  Environment& environment_;
  StoreListener* listener_ = nullptr;
  std::optional<StoreOpening> opening_;  // Set while the store is open.
  std::string reason_;
  std::size_t hard_states_outstanding_ = 0;
  bool is_resuming_ = false;
};

}  // namespace kvferry::convergence
