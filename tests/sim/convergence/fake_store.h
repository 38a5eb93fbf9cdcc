// StoreServer and FakeStore: a machine's data, and one process's connection to it.
//
// FakeStore gives only the guarantees of ring/model/store.h. It may execute calls in another
// order than it received them, and it reports a caller that breaks the rules of that header.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "ring/model/batch.h"
#include "ring/model/store.h"
#include "tests/sim/convergence/commands.h"
#include "tests/sim/convergence/event_loop.h"
#include "tests/sim/convergence/run.h"

namespace kvferry::convergence::sim {

/// Everything that a snapshot contains.
struct StoreImage {
  std::map<std::string, Entry> entries{};
  std::map<std::uint64_t, std::string> hard_state{};  // By slot.
  std::string state{};
  bool is_intact = false;
  /// By the origin of a term's versions, the time up to which a hard state has called them
  /// committed.
  std::map<std::uint32_t, std::uint64_t> committed{};

  FlushStamps flushes() const;
  /// Of the whole ring, or of one database.
  Stamp last_flush() const;
  bool knows_committed(const Version& version) const;
  void set_hard_state(std::uint64_t slot, std::string_view bytes);
  /// Removes what a store of node state format 3 lacks, or with `has_ring_id` false, of format 2.
  void use_earlier_format(bool has_ring_id);
};

/// What a store cannot do, or does slowly. The defaults set no limit.
struct StoreLimits {
  /// Of a command. Both this and `is_nearly_full` are reported when the store opens.
  std::uint64_t item_bytes_max = 0;
  bool is_nearly_full = false;
  std::uint64_t used_bytes = 0;  // The store only reports these three.
  std::uint64_t limit_bytes = 0;
  std::uint64_t items = 0;
  /// Unless it is 0, the store is full above this size, with its snapshots and staged values.
  std::uint64_t memory_bytes = 0;
  /// If it is set, the store is managed, and those temporary values count against this instead.
  std::optional<std::uint64_t> spare_bytes{};
  std::string fatal_key{};  // The work of a log that names it breaks the connection.
  std::string slow_key{};   // A leader's work that names it takes `slow_time`.
  base::Millis slow_time{};
  base::Millis script_time{};     // The server computes for so much of that time, and then hangs.
  base::Millis next_load_time{};  // The result of the next load() arrives so much later.
  unsigned broken_connections = 0;
};

struct StoreServer {
  std::string name{};
  StoreImage image{};
  std::int64_t clock_offset_ms = 0;
  bool is_up = true;
  bool is_full = false;
  bool can_exceed_limit = true;  // See LogWork::is_forced.
  bool reorders = false;
  bool is_slow = false;
  bool is_cache = false;
  bool has_databases = false;
  base::Micros fsync_time{};    // Each save and each work that writes takes this much longer.
  std::size_t piece_bytes = 0;  // A larger value is copied in pieces, unless it is 0.
  base::Micros piece_time{};    // Reading each piece after the first takes this much longer.
  double split_chance = 0;      // That a Move has one effect for each key, and not one for both.
  std::size_t note_bytes = 0;   // Each effect is this much larger, as with a large element.
  double stall_chance = 0;      // Of each call, and again of its reply.
  /// Unless it is 0, a leader's work is reported before an fsync that takes about this long.
  base::Micros sync_time{};
  double unsynced_loss_chance = 0.7;  // If the connection or the process ends meanwhile.
  // Of store_faults.h.
  std::uint16_t damaged_stripes = 0;
  std::string unreadable_key{};  // The store stays open, and rejects each load of this key.
  bool has_expiring_keys = false;
  bool follows_wall_clock = false;
  bool has_wrong_data = false;  // Some values differ from what their versions stand for.
  std::optional<StoreImage> set_aside{};
  unsigned refills = 0;
  unsigned listings = 0;
  std::size_t listed_segments_max = 0;
  unsigned listing_gaps = 0;  // Each would cost a durable store another scan.

  StoreLimits limits{};

  /// Returns the entry as a client would see it at the true time `unix_ms`.
  Entry find(const std::string& key, std::int64_t unix_ms) const;
  Entry at_time(const Entry& entry, std::int64_t unix_ms) const;
  std::uint64_t data_bytes() const;
};

class StoreObserver {
 public:
  /// The store is about to replace `before` with `after`.
  virtual void on_change(const std::string& key, const Entry& before, const Entry& after) = 0;
  virtual void on_executed(const Command& command, const Execution& execution) = 0;
  virtual void on_flushed(const FlushStamps& stamps) = 0;

 protected:
  ~StoreObserver() = default;
};

class FakeStore final : public Store {
 public:
  FakeStore(Run& run, EventLoop& loop, StoreServer& server, StoreObserver& observer,
            unsigned segment_bits);

  /// Breaks the connection. Each call in flight either takes effect now or never does.
  void disconnect();
  /// Drops the outstanding callbacks, after the process has died.
  void abandon();
  /// Reports the store's figures now.
  void measure();
  /// Finds any damage, as a pass over all checksums does.
  void verify();
  /// Executes no further call for this time.
  void stall(base::Micros duration);
  /// The size of all snapshots and staged values.
  std::uint64_t temporary_bytes() const;
  bool is_staging() const noexcept { return !staging_.empty(); }

  void open(StoreListener& listener) override;
  void inspect(std::span<const std::string> keys, Detail detail, Done<Inspection> done) override;
  void read(std::span<const std::string> keys, std::string_view command,
            Done<Inspection> done) override;
  void write(const Write& write, Done<Written> done) override;
  Removal removal_of(std::string_view key) const override;
  bool may_write_other_keys(std::string_view command) const override;
  bool may_read_other_keys(std::string_view command) const override;
  std::optional<std::int64_t> added_elements(std::string_view command) const override;
  std::uint64_t fingerprint_of(std::string_view command) const override;
  std::optional<std::string> replay_form(std::string_view command,
                                         std::string_view reply) const override;
  void execute(const LogWork& work, Done<LogExecuted> done) override;
  void extend_timeout(base::Millis extra_time) override { slow_deadline_ += extra_time; }
  bool is_busy_with_script() override;
  void apply(const LogWork& work, Done<LogApplied> done) override;
  void load(const std::string& key, const LoadOptions& load_options, Done<Loaded> done) override;
  void install(const std::string& key, const Item& item, Done<StoreOutcome> done) override;
  /// These sometimes take the keys in another order. Unless it takes snapshots, load_wave() may
  /// leave out any of them.
  void load_wave(std::vector<std::string> keys, const LoadOptions& load_options,
                 WaveDone<Loaded> done) override;
  void install_wave(std::vector<KeyedItem> items, WaveDone<StoreOutcome> done) override;
  void stage(const std::string& key, const Piece& piece, Done<StoreOutcome> done) override;
  void release_snapshot(const std::string& key, std::string_view cursor) override;
  std::string staging_refusal(const std::string& key, const Arrival& value) const override;
  void erase(const std::string& key, Done<StoreOutcome> done) override;
  void list(std::span<const std::uint16_t> segments, Done<Listing> done) override;
  void scan(const std::string& cursor, Done<ScanPage> done) override;
  /// The simulated protocol has no such queries, so this only lists all keys for a flush.
  void browse(const KeyQuery& query, Done<Browsed> done) override;
  void save(std::string_view state, Done<StoreOutcome> done) override;
  void check_wipe(Done<FlushRefusals> done) override;
  void wipe(std::string_view state, Done<StoreOutcome> done) override;
  void clear(std::uint32_t database, std::string_view stamps, Done<StoreOutcome> done) override;
  void begin_refill(bool is_damaged) override;
  void end_refill() override { server_.set_aside.reset(); }

 private:
  /// Callbacks run in the order of execution if their calls share a stripe of segments.
  using Stripes = std::uint16_t;
  static constexpr unsigned kStripeCount = 16;
  static constexpr Stripes kAllStripes = 0xffff;

  enum class Connection : std::uint8_t {
    Closed,
    Open,
    Broken,  // The process has not noticed yet.
  };

  struct Call {
    virtual ~Call() = default;
    virtual void execute() = 0;
    virtual void complete(bool has_failed) = 0;

    Stripes stripes = 0;
    std::vector<std::string> changed_keys;
    bool is_executed = false;
  };
  template <typename Result, typename Action>
  struct TypedCall;
  struct OwnedWrite;
  /// A leader's work whose fsync is running. The server's image does not have it yet.
  struct Unsynced {
    LogWork work{};
    LogExecuted executed{};
    std::map<std::string, Entry> entries{};
    std::uint64_t call = 0;
    bool is_reported = false;
    std::vector<std::uint64_t> held_calls{};
  };

  template <typename Result, typename Action>
  void submit(Stripes stripes, std::span<const std::string> changed_keys, Done<Result> done,
              Action action);
  template <typename Part, typename Result>
  void submit_work(const LogWork& work, Done<Result> done,
                   Result (FakeStore::*action)(const LogWork&));
  void enqueue(std::unique_ptr<Call> call);
  /// Holds the next calls back until the end of the next fsync, which they share.
  void await_fsync();
  void execute_call(std::uint64_t id);
  void complete_soon(std::uint64_t id);
  void complete(std::uint64_t id, bool has_failed);
  void fail_outstanding();
  void try_to_open();
  void prepare_opening();
  /// Closes the store if the call needs a damaged block.
  bool meets_damage(const Call& call);

  base::Micros latency();
  Stripes stripes_of(std::span<const std::string> keys) const;
  Entry find(const std::string& key) const { return server_.find(key, run_.unix_ms()); }
  void replace(const std::string& key, const Entry& entry);
  /// Commands work on staged entries, so that the observer sees one change for each version.
  Entry& staged(const std::string& key);
  void store_staged();
  void store_flush_stamps(std::string_view bytes);
  Execution run_staged(const Command& command);
  /// Also draws the command's salt, and reports to the observer.
  Execution run_for_client(Command& command, bool is_logged = false);
  void list_segment(std::uint32_t segment, Done<Listing> done);
  void load_snapshots(std::vector<std::string> keys, bool is_urgent, WaveDone<Loaded> done);
  Loaded load_now(const std::string& key, const std::optional<std::string>& cursor, bool is_urgent);
  StoreOutcome stage_now(const Piece& piece);
  void note_staging(const std::string& key, std::uint64_t id, bool has_ended);
  Written write_now(const OwnedWrite& write);

  // These apply the StoreLimits.
  std::uint64_t used_bytes() const;
  bool is_full() const;
  /// Returns "" if there is room for a temporary value of this size.
  std::string shortage_for(const std::string& key, std::uint64_t bytes) const;
  void slow_down(const LogWork& work, std::span<const std::string> keys);
  void watch_slow_work(base::SteadyTime end);
  /// Returns whether the keys have broken the connection.
  bool break_over(std::span<const std::string> keys);
  bool is_too_large(std::string_view command, const LogWork& work) const;
  Done<Loaded> delay_load(Done<Loaded> done);

  // These model the fsync of a durable store.
  LogExecuted execute_unsynced(const LogWork& work);
  void begin_sync(Unsynced& unsynced, std::uint64_t id);
  void end_sync(std::uint64_t id);
  void interrupt_sync();
  void store_synced(const Unsynced& unsynced);

  static bool changes_keys(const LogWork& work);
  LogExecuted execute_now(const LogWork& work);
  void execute_request(const LogRequest& request, const Version& version, bool is_refused,
                       LogExecuted& executed);
  LogApplied apply_now(const LogWork& work);
  /// Returns false if the effect has missed.
  bool apply_effect(const Effect& effect);

  Run& run_;
  EventLoop& loop_;
  StoreServer& server_;
  StoreObserver& observer_;
  unsigned segment_bits_;
  StoreListener* listener_ = nullptr;
  Connection connection_ = Connection::Closed;
  std::optional<bool> refill_sets_aside_;  // Set until the next opening.
  bool has_met_damage_ = false;
  std::map<std::uint64_t, std::unique_ptr<Call>> calls_;
  std::uint64_t next_id_ = 0;
  std::set<std::string> changing_keys_;
  std::set<std::uint64_t> busy_slots_;
  std::size_t changing_slots_ = 0;
  std::map<std::string, Entry> staged_;
  std::optional<Unsynced> unsynced_;
  std::optional<base::SteadyTime> lost_unsynced_at_;
  std::map<std::uint32_t, Entry> snapshots_;
  std::uint32_t last_snapshot_ = 0;
  struct StagedValue {
    std::string bytes{};
    std::uint32_t pieces = 0;
    bool is_finished = false;
  };
  std::map<std::uint64_t, StagedValue> staged_values_;
  /// For each key, the id of the value that the engine has begun to stage and has not ended.
  std::map<std::string, std::uint64_t> staging_;
  base::SteadyTime last_execution_;
  base::SteadyTime fsync_end_;
  base::SteadyTime slow_deadline_;  // The connection times out if slow work lasts beyond it.
  base::SteadyTime script_end_;
  std::array<base::SteadyTime, kStripeCount> last_completion_{};
};

}  // namespace kvferry::convergence::sim
