// DurableStore: keeps a ring node's data and versions in the durable (on-disk) database.
//
//   Closed --timer--> Opening --> Open --failed commit, lost trust record or stalled disk--> Closed
//
// The stage Opening has no timeout. During an in-place upgrade, the new process has to wait until
// the old process has released the database.
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/base/printable.h"
#include "ring/stores/durable/disk_log.h"
#include "ring/stores/durable/disk_state.h"
#include "ring/stores/durable/disk_waves.h"
#include "ring/stores/durable/record_format.h"
#include "ring/stores/durable/replica_jobs.h"
#include "ring/stores/server_store.h"
#include "ring/stores/strings/logged_scripts.h"
#include "store/durable/database.h"
#include "store/durable/layout.h"

namespace kvferry::convergence {
namespace {

/// At this interval, a closed store tries to open, and an open store checks its database.
constexpr base::Millis kDurableTick{1'000};
constexpr base::Millis kDamagedReopenDelay{60'000};
constexpr std::string_view kDurableWriteRefusal =
    "the durable store's disk is full or has failed; see the node's log, and restart the node if "
    "its files were removed";

template <typename T>
std::vector<T> owned(std::span<const T> elements) {
  return {elements.begin(), elements.end()};
}

class DurableStore final : public ServerStore {
 public:
  DurableStore(const StoreContext& context, const StorePlace& place)
      : context_(context),
        database_(place.durable),
        jobs_(context.loop, place.durable, context.options.is_redis),
        timer_(net::Timer::Callback::to<&DurableStore::on_tick>(this)) {}

  /// If writes have been allowed to skip the fsync, queues a last job that syncs them all. The job
  /// outlives this object, and the database runs its queued jobs before it closes.
  ~DurableStore() override {
    if (stage_ == Stage::Open && is_state_relaxed_) {
      submit<StoreOutcome>(
          OnRefusal::Reject, [](StoreOutcome /*outcome*/) {},
          [path = database_->path()](DiskReplica& disk) {
            sync_disk_state(disk.transaction(), path);
            return StoreOutcome::Done;
          });
    }
  }
  DurableStore(const DurableStore&) = delete;
  DurableStore& operator=(const DurableStore&) = delete;

  void open(StoreListener& listener) override {
    listener_ = &listener;
    tick_after({});
  }
  void close(std::string_view reason) override { close_for(kDurableTick, reason); }
  void update(const StorePlace& /*place*/, std::size_t /*index*/) override {}

  void inspect(std::span<const std::string> keys, Detail detail, Done<Inspection> done) override {
    submit(OnRefusal::Reject, std::move(done), [names = owned(keys), detail](DiskReplica& disk) {
      return inspect_disk_keys(disk, names, detail);
    });
  }
  void read(std::span<const std::string> keys, std::string_view command,
            Done<Inspection> done) override {
    submit(OnRefusal::Reject, std::move(done),
           [names = owned(keys), text = std::string(command)](DiskReplica& disk) {
             return disk.read(names, text);
           });
  }
  void write(const Write& write, Done<Written> done) override {
    refresh_state();
    submit(
        OnRefusal::Reject, std::move(done),
        [keys = owned(write.keys), version = write.version, commands = owned(write.commands),
         is_overwrite = write.is_overwrite, expiry = owned(write.set_expiry)](DiskReplica& disk) {
          return disk.write({.keys = keys,
                             .version = version,
                             .commands = commands,
                             .is_overwrite = is_overwrite,
                             .set_expiry = expiry});
        });
  }
  std::optional<std::string> replay_form(std::string_view command,
                                         std::string_view /*reply*/) const override {
    return is_script_command(command) ? std::optional(std::string(kUnrepeatable)) : std::nullopt;
  }

  void execute(const LogWork& work, Done<LogExecuted> done) override {
    if (!work.hard_state.empty()) {
      refresh_state();
    }
    submit_execution(
        std::make_shared<DiskLogWork>(work, context_.options.is_redis,
                                      ScriptSetting{.hash_tag = context_.options.hash_tag}),
        with_extra_time(work.extra_time, std::move(done)));
  }
  void apply(const LogWork& work, Done<LogApplied> done) override {
    refresh_state();
    submit(
        OnRefusal::Reject, with_extra_time(work.extra_time, std::move(done)),
        [copy = std::make_shared<DiskLogWork>(work, context_.options.is_redis)](DiskReplica& disk) {
          return copy->apply(disk.transaction(), disk.known_records());
        });
  }

  void load(const std::string& key, const LoadOptions& /*load_options*/,
            Done<Loaded> done) override {
    submit<Loaded>(
        OnRefusal::Reject,
        [this, name = key, finish = std::move(done)](Loaded&& loaded) mutable {
          if (loaded.outcome == StoreOutcome::Rejected && loaded.item.version.is_zero()) {
            reject_with_version(name, std::move(finish));
          } else {
            finish(std::move(loaded));
          }
        },
        [name = key](DiskReplica& disk) { return disk.load(name); });
  }
  void install(const std::string& key, const Item& item, Done<StoreOutcome> done) override {
    refresh_state();
    submit(OnRefusal::Reject, std::move(done),
           [name = key, content = item](DiskReplica& disk) { return disk.install(name, content); });
  }
  /// Loads all keys in one job. One damaged value makes the database refuse the whole job, so each
  /// key is then retried in a job of its own.
  void load_wave(std::vector<std::string> keys, const LoadOptions& /*load_options*/,
                 WaveDone<Loaded> done) override {
    const auto names = std::make_shared<const std::vector<std::string>>(std::move(keys));
    submit<DiskWave<Loaded>>(
        OnRefusal::Reject,
        [this, names, finish = std::move(done)](DiskWave<Loaded>&& wave) mutable {
          if (wave.outcome == StoreOutcome::Rejected) {
            ServerStore::load_wave(*names, {}, std::move(finish));
          } else {
            finish_wave(wave, names->size(), finish);
          }
        },
        [names](DiskReplica& disk) { return load_disk_wave(disk, *names); });
  }
  /// Installs all items in one job. A full disk refuses the whole job although some items may fit,
  /// so each item is then retried in a job of its own.
  void install_wave(std::vector<KeyedItem> items, WaveDone<StoreOutcome> done) override {
    refresh_state();
    const auto all = std::make_shared<const std::vector<KeyedItem>>(std::move(items));
    submit<DiskWave<StoreOutcome>>(
        OnRefusal::Reject,
        [this, all, wipes = wipes_,
         finish = std::move(done)](DiskWave<StoreOutcome>&& wave) mutable {
          if (wave.outcome == StoreOutcome::Rejected && all->size() > 1 && wipes == wipes_) {
            ServerStore::install_wave(*all, std::move(finish));
          } else {
            finish_wave(wave, all->size(), finish);
          }
        },
        [all](DiskReplica& disk) { return install_disk_wave(disk, *all); });
  }
  void list(std::span<const std::uint16_t> segments, Done<Listing> done) override {
    submit(OnRefusal::CloseAsDamaged, std::move(done),
           [numbers = owned(segments)](DiskReplica& disk) {
             return list_disk_segments(disk, numbers);
           });
  }
  void scan(const std::string& cursor, Done<ScanPage> done) override {
    submit(OnRefusal::Reject, std::move(done),
           [from = cursor](DiskReplica& disk) { return disk.scan(from); });
  }
  void browse(const KeyQuery& query, Done<Browsed> done) override {
    if (!context_.options.is_redis) {
      // memcached's protocol has no command that lists keys, so this uses scan(). On a memcached
      // ring, browse() is called only to find the keys that a `flush_all` must delete.
      scan(std::to_string(query.cursor * durable::kCursorStep),
           [finish = std::move(done)](ScanPage&& page) mutable {
             finish({.outcome = page.outcome,
                     .page = {.cursor = base::leading_number(page.cursor) / durable::kCursorStep,
                              .words = std::move(page.keys)}});
           });
      return;
    }
    KeyQuery widened = query;
    widened.cursor *= durable::kCursorStep;
    ServerStore::browse(widened, [finish = std::move(done)](Browsed&& browsed) mutable {
      browsed.page.cursor /= durable::kCursorStep;
      finish(std::move(browsed));
    });
  }

  void save(std::string_view state, Done<StoreOutcome> done) override {
    state_ = state;
    store_state(false, std::move(done));
  }
  void check_wipe(Done<FlushRefusals> done) override {
    inspect({}, Detail::VersionOnly, [this, finish = std::move(done)](Inspection&& found) mutable {
      const durable::DurableStats figures = database_->figures();
      const bool can_clear = figures.is_writable || figures.is_full;
      FlushRefusals refusals{.outcome = found.outcome,
                             .any = can_clear ? "" : error_reply(kDurableWriteRefusal),
                             .is_failing = true};
      for (std::uint32_t number = 1; number < figures.databases.size(); ++number) {
        if (figures.databases[number].items != 0) {
          refusals.databases.push_back(number);
        }
      }
      finish(std::move(refusals));
    });
  }
  void wipe(std::string_view state, Done<StoreOutcome> done) override {
    state_ = state;
    ++wipes_;
    store_state(true, std::move(done));
  }

  void clear(std::uint32_t database, std::string_view stamps, Done<StoreOutcome> done) override {
    refresh_state();
    submit(OnRefusal::Reject, std::move(done),
           [database, bytes = std::string(stamps)](DiskReplica& disk) {
             disk.transaction().clear_items(database);
             disk.transaction().put_record(hard_state_record_key(kFlushStampsSlot), bytes);
             disk.known_records().forget();
             return StoreOutcome::Done;
           });
  }

  void begin_refill(bool is_damaged) override {
    refill_ = is_damaged || database_->is_damaged() ? Refill::NewFiles : Refill::InPlace;
    has_old_files_ = refill_ == Refill::NewFiles;
    if (stage_ == Stage::Closed) {
      tick_after({});
    }
  }
  void end_refill() override {
    if (std::exchange(has_old_files_, false)) {
      database_->remove_set_aside();
    }
  }

 private:
  enum class Stage : std::uint8_t { Closed, Opening, Open };
  /// How the next Store::open() prepares for copying all keys from the other replicas. InPlace
  /// drops the versions and keeps the files. NewFiles starts an empty database, because a damaged
  /// block can be neither overwritten nor compacted away.
  enum class Refill : std::uint8_t { None, InPlace, NewFiles };
  /// What happens when the database refuses a job: either the operation is rejected, or the store
  /// closes. A refused wipe() or list() closes the store, because the replication engine retries
  /// those two operations only after the store has opened again.
  enum class OnRefusal : std::uint8_t { Reject, Close, CloseAsDamaged };

  template <typename Result, typename Work>
  void submit(OnRefusal on_refusal, Done<Result> done, Work work) {
    jobs_.submit({.needs_fsync = !may_skip_fsync_}, std::move(work),
                 [this, on_refusal, finish = std::move(done)](const durable::JobOutcome& outcome,
                                                              ReplicaJobs::Result* result) mutable {
                   const bool is_refused = outcome.status == durable::JobStatus::Refused;
                   report_damage(outcome);
                   if (is_refused && on_refusal == OnRefusal::Reject) {
                     finish(rejection<Result>(outcome.error));
                   } else if (is_refused && on_refusal == OnRefusal::CloseAsDamaged) {
                     close_for(kDamagedReopenDelay,
                               "cannot read the versions in " + database_->path() + " (" +
                                   std::string(outcome.error) +
                                   "); if they are damaged and the node cannot refill itself, "
                                   "restart it with an empty directory");
                     finish(Result{StoreOutcome::Failed});
                   } else if (has_succeeded(outcome, result)) {
                     finish(std::move(*std::get_if<Result>(result)));
                   } else {
                     finish(Result{StoreOutcome::Failed});
                   }
                 });
  }

  template <typename Result>
  static void finish_wave(DiskWave<Result>& wave, std::size_t count, WaveDone<Result>& done) {
    for (std::size_t i = 0; wave.outcome != StoreOutcome::Done && i < count; ++i) {
      done.on_key(i, Result{wave.outcome});
    }
    for (auto& [index, result] : wave.results) {
      done.on_key(index, std::move(result));
    }
    done.on_end();
  }

  /// Extends the timeout for a stalled disk by `extra_time`, until the returned wrapper of `done`
  /// runs.
  template <typename Result>
  Done<Result> with_extra_time(base::Millis extra_time, Done<Result> done) {
    if (extra_time.count() == 0) {
      return done;
    }
    extra_time_ += extra_time;
    return [this, extra_time, finish = std::move(done)](Result&& result) mutable {
      extra_time_ -= extra_time;
      finish(std::move(result));
    };
  }

  void submit_execution(const std::shared_ptr<DiskLogWork>& work, Done<LogExecuted> done) {
    jobs_.submit(
        {.needs_fsync = !work->is_read_only() && !may_skip_fsync_,
         .is_read = work->is_read_only(),
         .sync_listener = work->sync_listener()},
        [work](DiskReplica& disk) { return work->execute(disk.transaction()); },
        [this, work, wipes = wipes_, finish = std::move(done)](
            const durable::JobOutcome& outcome, ReplicaJobs::Result* result) mutable {
          report_damage(outcome);
          if (outcome.status != durable::JobStatus::Refused) {
            finish(has_succeeded(outcome, result) ? std::move(*std::get_if<LogExecuted>(result))
                                                  : LogExecuted{});
          } else if (work->narrow(error_reply(outcome.error), wipes == wipes_)) {
            submit_execution(work, std::move(finish));
          } else {
            finish(work->rejection());
          }
        });
  }

  /// Reports damaged files to the engine before the engine gets the job's result. A leader can then
  /// leave the request to a healthy replica, instead of answering with an error.
  void report_damage(const durable::JobOutcome& outcome) {
    if (outcome.status == durable::JobStatus::Refused && !is_damage_reported_ &&
        database_->is_damaged()) {
      measure();
    }
  }

  /// Rejects the load of an unreadable value, but reports the key's version. Without the version,
  /// the peer that requested the value would conclude that the key is absent.
  void reject_with_version(const std::string& key, Done<Loaded> done) {
    submit(OnRefusal::CloseAsDamaged, std::move(done), [name = key](DiskReplica& disk) {
      const Version version = disk.inspect(name, Detail::VersionOnly).version;
      return Loaded{.outcome = StoreOutcome::Rejected, .item = {.version = version}};
    });
  }

  template <typename Result>
  Result rejection(std::string_view error) const {
    Result result{StoreOutcome::Rejected};
    if constexpr (std::is_same_v<Result, Written>) {
      result.replies.push_back(error_reply(error));
      result.is_full = !database_->is_writable();
    } else if constexpr (std::is_same_v<Result, Inspection>) {
      result.reply = error_reply(error);
    }
    return result;
  }

  std::string error_reply(std::string_view error) const {
    return (context_.options.is_redis ? "-ERR kvferry: " : "SERVER_ERROR kvferry: ") +
           base::printable(error) + "\r\n";
  }

  /// Returns whether the job has produced a result. If the job has failed, or has found that a
  /// write bypassed the ring, this closes the store.
  bool has_succeeded(const durable::JobOutcome& outcome, const ReplicaJobs::Result* result) {
    if (result == nullptr) {
      return false;
    }
    if (outcome.status != durable::JobStatus::Done) {
      close_for(kDurableTick, std::string(outcome.error));
      return false;
    }
    if (std::holds_alternative<std::monostate>(*result)) {
      close_for(
          {},
          "the durable store was changed past the ring; send writes only to the ring's listener");
      return false;
    }
    return true;
  }

  bool is_fsync_relaxed() const { return database_->policy().fsync != durable::Fsync::Always; }

  /// Saves the node's state again if the last save was refused, or if the fsync setting has changed
  /// since. This runs before each write.
  void refresh_state() {
    if (!state_.empty() && (is_state_refused_ || is_state_relaxed_ != is_fsync_relaxed())) {
      store_state(false, [](StoreOutcome /*outcome*/) {});
    }
  }

  void store_state(bool wipes, Done<StoreOutcome> done) {
    const bool is_relaxed = is_fsync_relaxed();
    is_state_relaxed_ = is_relaxed;
    is_state_refused_ = false;
    may_skip_fsync_ = may_skip_fsync_ && is_relaxed;
    submit<StoreOutcome>(
        wipes ? OnRefusal::Close : OnRefusal::Reject,
        [this, is_relaxed, finish = std::move(done)](StoreOutcome outcome) mutable {
          is_state_refused_ = outcome == StoreOutcome::Rejected;
          may_skip_fsync_ = outcome == StoreOutcome::Done && is_relaxed && is_state_relaxed_;
          finish(StoreOutcome{outcome});
        },
        [path = database_->path(), state = state_, is_relaxed, wipes](DiskReplica& disk) {
          if (wipes) {
            disk.transaction().clear_items(std::nullopt);
            disk.transaction().clear_records();
            disk.known_records().forget();
          }
          save_disk_state(disk.transaction(), path, state, is_relaxed);
          return StoreOutcome::Done;
        });
  }

  void close_for(base::Millis delay, std::string_view reason) {
    if (std::exchange(stage_, Stage::Closed) == Stage::Closed) {
      return;
    }
    // The store forgets the node's state, so that refresh_state() cannot save it again. Saving the
    // state also marks the replica as having lost no writes. Once the store has been closed, only
    // the replication engine can tell whether that is true.
    state_.clear();
    may_skip_fsync_ = false;
    tick_after(delay);
    listener_->on_store_closed(reason);
    jobs_.abandon();
  }

  void tick_after(base::Millis delay) {
    context_.loop.timers().arm(timer_, context_.loop.now() + delay);
  }

  void on_tick() {
    if (stage_ == Stage::Closed) {
      begin_opening();
      return;
    }
    tick_after(kDurableTick);
    measure();
    const std::uint64_t progress = jobs_.finished_count() + database_->job_lookups();
    const bool is_stalled =
        std::exchange(progress_at_tick_, progress) == progress && !jobs_.is_idle();
    stalled_ticks_ = is_stalled ? stalled_ticks_ + 1 : 0;
    if (stalled_ticks_ * kDurableTick >= context_.options.disk_stall_max + extra_time_) {
      close("the disk of the durable store does not respond");
    } else if (jobs_.is_idle()) {
      // An empty job detects a write that has bypassed the ring, because every job first checks for
      // the marker that such a write deletes.
      inspect({}, Detail::VersionOnly, [](Inspection&& /*found*/) {});
    }
  }

  void measure() {
    note_own_clock(context_);
    const durable::DurableStats figures = database_->figures();
    is_damage_reported_ = figures.is_damaged;
    has_expiring_keys_ = has_expiring_keys_ || figures.expiring_items + figures.expired_items != 0;
    listener_->on_store_measured(
        {.items = figures.items,
         .bytes = figures.disk_bytes,
         .limit_bytes = figures.disk_bytes + figures.room_bytes,
         .item_bytes_max = database_->item_bytes_max(),
         .write_refusal = std::string(figures.is_writable ? "" : kDurableWriteRefusal),
         .is_damaged = figures.is_damaged,
         .has_expiring_keys = has_expiring_keys_,
         .clock_lead_ms = 0,
         .slow_commit_ms = static_cast<std::uint64_t>(figures.slow_commit_time.count()),
         .is_on_disk = true});
  }

  void begin_opening() {
    stage_ = Stage::Opening;
    if (refill_ == Refill::NewFiles) {
      refill_ = Refill::None;
      database_->set_aside();
    }
    jobs_.submit(
        {.needs_trust = false},
        [path = database_->path(), drops_records = refill_ == Refill::InPlace](DiskReplica& disk) {
          if (drops_records) {
            forget_disk_version(disk.transaction(), {});
          }
          return open_disk_state(disk.transaction(), path);
        },
        [this](const durable::JobOutcome& outcome, ReplicaJobs::Result* result) {
          report_damage(outcome);
          if (has_succeeded(outcome, result)) {
            finish_opening(std::move(*std::get_if<std::optional<StoreOpening>>(result)));
          }
        });
  }

  void finish_opening(std::optional<StoreOpening> opening) {
    if (!opening) {
      close("the versions in " + database_->path() +
            " have an unknown format; run the release that wrote them, or empty the directory");
      return;
    }
    opening->databases = string_store_databases(context_);
    stage_ = Stage::Open;
    refill_ = Refill::None;
    stalled_ticks_ = 0;
    tick_after(kDurableTick);
    measure();
    listener_->on_store_opened(*std::move(opening));
  }

  const StoreContext& context_;
  const std::shared_ptr<durable::Database> database_;
  ReplicaJobs jobs_;
  net::Timer timer_;
  StoreListener* listener_ = nullptr;
  Stage stage_ = Stage::Closed;
  Refill refill_ = Refill::None;
  // Whether begin_refill() has set damaged database files aside, which end_refill() must delete.
  bool has_old_files_ = false;
  bool is_damage_reported_ = false;
  // Whether any measurement so far has found a key with an expiry time.
  bool has_expiring_keys_ = false;
  std::uint64_t progress_at_tick_ = 0;
  unsigned stalled_ticks_ = 0;
  // The sum of LogWork::extra_time over the outstanding batches, which extends the timeout for a
  // stalled disk.
  base::Millis extra_time_{};
  // Counts the calls of wipe(), which deletes all keys. A job that the database has refused must
  // not write on its retry if a wipe() has come in between.
  std::uint64_t wipes_ = 0;

  // The node state that the engine has last passed to save() or wipe(). It is cleared when the
  // store closes.
  std::string state_;
  bool is_state_refused_ = false;
  // Whether the last submitted save has set DiskHeader::skips_fsync.
  bool is_state_relaxed_ = false;
  // Whether writes may skip the fsync. The header on the disk must first say so
  // (DiskHeader::skips_fsync), so that a restart can detect a possible loss. No save that clears
  // that flag may be pending.
  bool may_skip_fsync_ = false;
};

}  // namespace

std::unique_ptr<ServerStore> make_durable_store(const StoreContext& context,
                                                const StorePlace& place) {
  return std::make_unique<DurableStore>(context, place);
}

}  // namespace kvferry::convergence
