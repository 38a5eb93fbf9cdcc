// The store of one memcached server.
#include <cstdlib>
#include <utility>

#include "base/number_text.h"
#include "convergence/stores/memcached_dump.h"
#include "convergence/stores/resp_text.h"
#include "convergence/stores/saved_state.h"
#include "convergence/stores/table_store.h"

namespace kvferry::convergence {
namespace {

/// What `stats` tells about the life of a server's items.
struct MemcachedIdentity {
  std::uint64_t pid = 0;
  std::uint64_t uptime = 0;
  std::int64_t started_at = 0;
  std::uint64_t flushes = 0;

  static MemcachedIdentity in(std::string_view stats) {
    const std::uint64_t uptime = base::leading_number(resp::info_field(stats, "STAT uptime", ' '));
    const std::uint64_t time = base::leading_number(resp::info_field(stats, "STAT time", ' '));
    return {.pid = base::leading_number(resp::info_field(stats, "STAT pid", ' ')),
            .uptime = uptime,
            .started_at = static_cast<std::int64_t>(time - uptime),
            .flushes = base::leading_number(resp::info_field(stats, "STAT cmd_flush", ' '))};
  }

  /// In a container, a restarted server usually has the same pid.
  bool is_process_of(const MemcachedIdentity& earlier) const noexcept {
    return pid == earlier.pid && uptime >= earlier.uptime &&
           std::abs(started_at - earlier.started_at) <= 1;
  }
};

class MemcachedStore final : public TableStore, private StoreChannel, private backend::SessionHost {
 public:
  MemcachedStore(const StoreContext& context, const pool::PoolSnapshot& pool, std::size_t index)
      : TableStore(context, memcached_dialect()),
        server_count_(pool.options.servers.size()),
        session_(context.loop, *this, session_setup(pool, index)),
        dump_(context) {}

  void open(StoreListener& listener) override {
    listener_ = &listener;
    session_.start();
  }
  void close(std::string_view reason) override { session_.close(reason); }
  void update(const StorePlace& place, std::size_t index) override {
    session_.update(session_setup(*place.pool, index));
  }

  void scan(const std::string& cursor, Done<ScanPage> done) override {
    dump_.scan(session_.endpoint(), cursor, std::move(done));
  }

  void wipe(std::string_view state, Done<StoreOutcome> done) override {
    session_.send("flush_all\r\n");
    session_.expect(
        1, {},
        [this, saved = std::string(state), finish = std::move(done)](Replies replies) mutable {
          if (!replies.is_lost && replies.all.front() == "OK\r\n") {
            ++identity_.flushes;
            on_emptied();
            on_saved(std::move(saved));
            finish(StoreOutcome::Done);
            return;
          }
          if (!replies.is_lost) {
            close("the server answered " + quote_reply(replies.next()) +
                  " to flush_all; start it without -F");
          }
          // The counter may not show this flush, and the server may yet execute it.
          on_emptied();
          has_lost_flush_ = true;
          finish(StoreOutcome::Failed);
        });
  }

 private:
  StoreChannel& channel() noexcept override { return *this; }
  void send(std::string_view commands) override { session_.send(commands); }
  void expect(std::size_t count, base::Millis extra_time, OnReplies done) override {
    session_.expect(count, extra_time, std::move(done));
  }

  void on_session_started() override {
    // This comes first, so that `stats` reflects all that the earlier connection did.
    const bool is_previous_dead = session_.is_previous_dead();
    session_.send("mn\r\nstats\r\n");
    session_.expect(2, {}, [this, is_previous_dead](Replies replies) {
      if (replies.is_lost) {
        return;
      }
      if (replies.all[0] != "MN\r\n" || !replies.all[1].starts_with("STAT ")) {
        close("the server answered " + quote_reply(replies.all[0]) +
              " to mn and stats; convergence needs memcached 1.6.18 or later, without "
              "authentication");
        return;
      }
      on_identified(replies.all[1], is_previous_dead);
    });
  }

  void on_identified(std::string_view stats, bool is_previous_dead) {
    const bool is_same_process = MemcachedIdentity::in(stats).is_process_of(identity_);
    if (is_same_process && (has_unsettled_keys() || has_lost_flush_) && !is_previous_dead) {
      close("the server has not yet closed an earlier connection that may still change items");
      return;
    }
    adopt_identity(stats);
    std::string deletes;
    const std::size_t count = append_unsettled_deletes(deletes);
    session_.send(deletes);
    session_.expect(count, {},
                    [this, has_data = resp::info_field(stats, "STAT curr_items", ' ') !=
                                      "0"](Replies last) { on_settled(last, has_data); });
  }

  void on_settled(Replies replies, bool has_data) {
    for (const std::string_view reply : replies.all) {
      if (memcached_dialect().is_error(reply)) {
        close("the server answered " + quote_reply(reply) + " to a deletion; see its log");
        return;
      }
    }
    if (!replies.is_lost) {
      has_lost_flush_ = false;
      session_.set_open();
      listener_->on_store_opened(finish_opening(has_data, "memcached"));
    }
  }

  /// Returns whether the server still has its items. Otherwise it clears the table.
  bool adopt_identity(std::string_view stats) {
    const MemcachedIdentity found = MemcachedIdentity::in(stats);
    const bool is_same =
        found.is_process_of(identity_) && !shows_flush(identity_.flushes, found.flushes);
    identity_ = found;
    if (!is_same) {
      on_emptied();
    }
    const std::uint64_t limit = context().options.table_bytes_max;
    set_table_limit(
        limit != 0 ? (limit + server_count_ - 1) / server_count_
                   : base::leading_number(resp::info_field(stats, "STAT limit_maxbytes", ' ')));
    return is_same;
  }

  void on_check_due() override {
    if (std::exchange(is_checking_, true)) {
      return;
    }
    session_.send("stats\r\n");
    session_.expect(1, {}, [this](Replies replies) {
      is_checking_ = false;
      if (replies.is_lost) {
        return;
      }
      if (!replies.all[0].starts_with("STAT ")) {
        close("the server answered " + quote_reply(replies.all[0]) + " to stats; see its log");
      } else if (!adopt_identity(replies.all[0])) {
        close("the server was flushed; flush only through the ring");
      }
    });
  }

  void on_session_closed(std::string_view reason) override {
    listener_->on_store_closed(reason);
    dump_.abort();
  }

  const std::size_t server_count_;
  StoreListener* listener_ = nullptr;
  backend::ServerSession session_;
  MemcachedDump dump_;
  MemcachedIdentity identity_;
  bool is_checking_ = false;
  bool has_lost_flush_ = false;
};

}  // namespace

std::unique_ptr<ServerStore> make_memcached_store(const StoreContext& context,
                                                  const pool::PoolSnapshot& pool,
                                                  std::size_t index) {
  return std::make_unique<MemcachedStore>(context, pool, index);
}

}  // namespace kvferry::convergence
