#include "ring/stores/redis_identity/redis_state_key.h"

#include <initializer_list>
#include <utility>

#include "core/protocol/resp/request_writer.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/redis_identity/redis_gauge.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

std::string forbidden_flush_error(std::string_view command) {
  return "-ERR kvferry: nothing was flushed, because a store of the ring forbids " +
         std::string(command) + "\r\n";
}

}  // namespace

void RedisStateKey::on_opened(const RedisState& found, std::string value) {
  latest_ = found;
  confirmed_value_ = std::move(value);
  refused_state_.reset();
}

void RedisStateKey::save_refused_state() {
  if (const std::optional<std::string> state = std::exchange(refused_state_, {})) {
    take(*state);
    store("save", [](StoreOutcome /*outcome*/) {});
  }
}

void RedisStateKey::save(std::string_view state, Store::Done<StoreOutcome> done) {
  if (link_.write_ban.empty()) {
    take(state);
    store("save", std::move(done));
    return;
  }
  refused_state_ = state;
  link_.session.expect(0, {}, [finish = std::move(done)](Replies replies) mutable {
    finish(replies.is_lost ? StoreOutcome::Failed : StoreOutcome::Rejected);
  });
}

void RedisStateKey::check_wipe(Store::Done<FlushRefusals> done) {
  Pipeline ask;
  const auto rights = ask.add({"EVAL", kPermissionScript, "0", "FLUSHDB ASYNC,FLUSHALL"});
  const auto write = add_write_probe(ask);
  ask.run(link_, [this, rights, write,
                  finish = std::move(done)](const Pipeline::Answers& answers) mutable {
    if (!answers) {
      finish({});
      return;
    }
    const std::string_view denied = answers.text(rights);
    const std::string_view probe = answers[write];
    FlushRefusals refusals{
        .outcome = StoreOutcome::Done,
        .any = std::string(is_write_ban(probe) ? probe : std::string_view(link_.write_ban)),
        .databases = {link_.databases.upper_bound(0), link_.databases.end()},
        .is_failing = !denied.starts_with("FLUSHDB")};
    if (!refusals.is_failing) {
      refusals.any = forbidden_flush_error("FLUSHDB");
    }
    if (denied.ends_with("FLUSHALL")) {
      refusals.flushall = forbidden_flush_error("FLUSHALL");
    }
    finish(std::move(refusals));
  });
}

void RedisStateKey::wipe(std::string_view state, Store::Done<StoreOutcome> done) {
  ++link_.wipes;
  latest_.flushes += link_.databases.size() + 1;
  std::vector<std::string> others;
  for (const std::uint32_t database : std::exchange(link_.databases, {0})) {
    if (database != 0) {
      others.push_back(std::to_string(link_.server_database(database)));
    }
  }
  take(state);
  store("wipe", std::move(done), others);
}

void RedisStateKey::clear(std::uint32_t database, std::string_view stamps,
                          Store::Done<StoreOutcome> done) {
  std::vector<std::string> words = {std::to_string(kFlushStampsSlot), std::string(stamps)};
  if (link_.can_hold(database)) {
    ++link_.wipes;
    ++latest_.flushes;
    words.push_back(std::to_string(link_.server_database(database)));
  }
  link_.slots.insert(kFlushStampsSlot);
  store("clear", std::move(done), words);
}

void RedisStateKey::take(std::string_view state) {
  latest_.is_intact = true;
  latest_.state = state;
}

void RedisStateKey::store(std::string_view mode, Store::Done<StoreOutcome> done,
                          std::span<const std::string> more) {
  std::string value = wrap_state(latest_);
  link_.session.send(command(mode, value, more));
  link_.session.expect(
      1, {},
      [this, is_wipe = mode == "wipe", is_flush = mode != "save", written = std::move(value),
       given = latest_.state, finish = std::move(done)](Replies replies) mutable {
        const std::string_view reply = replies.is_lost ? "" : replies.all.front();
        if (is_flush && is_redis_error(reply)) {
          link_.session.close("the ring was flushed, but the server answered " +
                              quote_reply(reply) + "; to discard its keys too, allow FLUSHDB");
        } else if (is_write_ban(reply)) {
          link_.write_ban = reply;
          // The refused state is kept until the server accepts writes again, unless a newer state
          // is already waiting.
          refused_state_ = refused_state_.value_or(std::move(given));
          finish(StoreOutcome::Rejected);
          return;
        }
        if (link_.accept(replies) && replies.next() != ":1\r\n") {
          link_.session.close(
              "the server has lost the key kvf:state; flush only through the ring, and avoid the "
              "allkeys-* eviction policies");
        }
        if (is_flush && !link_.session.is_open()) {
          latest_.run_id.clear();
        }
        if (is_wipe) {
          link_.slots.clear();
        }
        confirmed_value_ = std::move(written);
        finish(link_.session.is_open() ? StoreOutcome::Done : StoreOutcome::Failed);
      });
}

std::string RedisStateKey::command(std::string_view mode, std::string_view value,
                                   std::span<const std::string> more) const {
  std::vector<std::string_view> words = {
      "EVAL", kStateScript, "0", mode, link_.data_db_text, link_.version_db_text, value};
  words.insert(words.end(), more.begin(), more.end());
  std::string out;
  resp::append_request(words, out);
  return out;
}

}  // namespace kvferry::convergence
