// The store of a node that keeps its data in the embedded store.
#include <functional>
#include <utility>

#include "ring/stores/embedded_channel.h"
#include "ring/stores/embedded_items.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/table_store.h"

namespace kvferry::convergence {
namespace {

constexpr base::Millis kEmbeddedReopenDelay{50};
constexpr base::Seconds kEmbeddedCheckInterval{1};

class EmbeddedTableStore final : public TableStore {
 public:
  EmbeddedTableStore(const StoreContext& context, const StorePlace& place)
      : TableStore(context,
                   context.options.is_redis ? embedded_redis_dialect() : memcached_dialect()),
        channel_(context.loop, *place.embedded),
        timer_(net::Timer::Callback::to<&EmbeddedTableStore::on_opening_due>(this)),
        check_timer_(net::Timer::Callback::to<&EmbeddedTableStore::on_check_due>(this)),
        measure_(place.measure_embedded),
        has_flash_(place.direct == nullptr),
        flush_mark_(measure_().flush_mark) {
    if (place.direct != nullptr && context.options.is_redis) {
      items_.emplace(*place.direct, table());
    }
  }

  void open(StoreListener& listener) override {
    listener_ = &listener;
    context().loop.timers().arm(timer_, context().loop.now());
  }
  void close(std::string_view reason) override {
    check_timer_.cancel();
    if (!timer_.is_armed()) {
      context().loop.timers().arm(timer_, context().loop.now() + kEmbeddedReopenDelay);
      listener_->on_store_closed(reason);
      channel_.lose_groups();
    }
  }
  void update(const StorePlace& /*place*/, std::size_t /*index*/) override { report(measure_()); }

  void scan(const std::string& cursor, Done<ScanPage> done) override {
    run({"SCAN", cursor.empty() ? "0" : std::string_view(cursor), "COUNT",
         Decimal(kScanPageKeys).text()},
        [finish = std::move(done)](Replies replies) mutable {
          finish(replies.is_lost ? ScanPage{} : read_scan_reply(replies.next()));
        });
  }

  void check_wipe(Done<FlushRefusals> done) override {
    channel_.expect(0, {}, [finish = std::move(done)](Replies replies) mutable {
      finish({.outcome = replies.is_lost ? StoreOutcome::Failed : StoreOutcome::Done});
    });
  }
  void wipe(std::string_view state, Done<StoreOutcome> done) override {
    ++wipes_outstanding_;
    run({"FLUSHALL"},
        [this, saved = std::string(state), finish = std::move(done)](Replies replies) mutable {
          on_emptied();
          --wipes_outstanding_;
          flush_mark_ = measure_().flush_mark;
          if (!replies.is_lost) {
            on_saved(std::move(saved));
          }
          finish(replies.is_lost ? StoreOutcome::Failed : StoreOutcome::Done);
        });
  }

 private:
  StoreChannel& channel() noexcept override { return channel_; }
  Items* direct_items(std::size_t finished_groups) override {
    if (!items_ || channel_.group_count() != finished_groups) {
      return nullptr;
    }
    items_->begin();
    return &*items_;
  }

  void run(std::initializer_list<std::string_view> words, StoreChannel::OnReplies done) {
    std::string command;
    append_command(command, words);
    send_in_order(command, 1, std::move(done));
  }

  void on_opening_due() {
    std::string commands;
    const std::size_t count = append_unsettled_deletes(commands);
    append_command(commands, {"DBSIZE"});
    channel_.send(commands);
    channel_.expect(count + 1, {}, [this](Replies replies) {
      if (!replies.is_lost) {
        check();
        listener_->on_store_opened(
            finish_opening(replies.all.back() != ":0\r\n", "embedded", has_flash_));
      }
    });
  }

  void on_check_due() {
    if (!check()) {
      close("the store was flushed; flush only through the ring");
    }
  }

  /// Returns whether the store still has its items. Otherwise it clears the table.
  bool check() {
    context().loop.timers().arm(check_timer_, context().loop.now() + kEmbeddedCheckInterval);
    const EmbeddedFigures found = measure_();
    const bool is_flushed =
        std::exchange(flush_mark_, found.flush_mark) != found.flush_mark && wipes_outstanding_ == 0;
    if (is_flushed) {
      on_emptied();
    }
    report(found);
    return !is_flushed;
  }

  void report(const EmbeddedFigures& found) {
    note_own_clock(context());
    report_figures(*listener_, found.figures, 1);
  }

  StoreListener* listener_ = nullptr;
  EmbeddedChannel channel_;
  std::optional<EmbeddedItems> items_;
  net::Timer timer_;
  net::Timer check_timer_;
  const std::function<EmbeddedFigures()> measure_;
  const bool has_flash_;
  std::uint64_t flush_mark_;
  unsigned wipes_outstanding_ = 0;
};

}  // namespace

std::unique_ptr<ServerStore> make_embedded_store(const StoreContext& context,
                                                 const StorePlace& place) {
  return std::make_unique<EmbeddedTableStore>(context, place);
}

}  // namespace kvferry::convergence
