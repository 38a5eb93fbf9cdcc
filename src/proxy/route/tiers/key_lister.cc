#include "proxy/route/tiers/key_lister.h"

#include <array>
#include <utility>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/http/query.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/pool/memcache/pool.h"
#include "proxy/pool/redis/redis_keyspace.h"
#include "proxy/pool/redis/redis_pool.h"
#include "proxy/route/keys/key_locations.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kKeysPerScan = "1000";
constexpr std::string_view kFirstCursor = "0";
constexpr std::string_view kDumpedKeyPrefix = "key=";
constexpr std::string_view kDumpedSizePrefix = " size=";

}  // namespace

KeyLister::KeyLister(const Setup& setup)
    : setup_(setup), cancel_task_(net::Task::Callback::to<&KeyLister::cancel>(this)) {}

void KeyLister::rewind(std::vector<ListedServer> servers, std::uint32_t first_database) {
  KVF_CHECK(is_idle());
  servers_ = std::move(servers);
  first_database_ = first_database;
  server_ = 0;
  databases_.clear();
  batch_ = {};
}

bool KeyLister::list_next() {
  KVF_CHECK(is_idle());
  if (server_ >= servers_.size()) {
    return false;
  }
  batch_ = {.server = servers_[server_], .database = databases_.empty() ? 0 : databases_.back()};
  batch_bytes_ = 0;
  reply_.clear();
  call_ = &setup_.calls.acquire_child(call::Origin{.started = setup_.loop.now()}, *this);
  if (setup_.is_redis) {
    ask_redis();
  } else {
    ++server_;
    static_cast<pool::Pool*>(batch_.server.pool)->dump_server(batch_.server.index, *call_);
  }
  return true;
}

void KeyLister::cancel() {
  if (!is_idle() && !setup_.is_redis) {
    call_->source->discard(*call_);
  }
}

void KeyLister::ask_redis() {
  pool::RedisBackend& server =
      *static_cast<pool::RedisPool*>(batch_.server.pool)->backends()[batch_.server.index];
  std::string request;
  if (databases_.empty()) {
    resp::append_request(std::array<std::string_view, 2>{"INFO", "keyspace"}, request);
    call_->redis_command = redis::Id::Info;
  } else {
    resp::append_request(std::array<std::string_view, 4>{"SCAN", cursor_, "COUNT", kKeysPerScan},
                         request);
    call_->redis_command = redis::Id::Scan;
  }
  server.lane(resp::Version::Two, batch_.database).forward(*call_, request);
}

call::Flow KeyLister::on_reply(call::Call& call, const call::ReplyPart& part) {
  if (setup_.is_redis) {
    reply_.append(part.bytes);
  } else if (!part.is_last) {
    take_dumped(part.bytes);
  }
  if (!part.is_last) {
    if (!batch_.is_cut) {
      return call::Flow::Continue;
    }
    setup_.loop.defer(cancel_task_);  // A dump cannot be discarded within its own callback.
    return call::Flow::Pause;
  }
  cancel_task_.cancel();
  if (part.failure || memcache::is_error(part.code)) {
    batch_.error = part.bytes.empty() ? "the connection was lost" : base::trim(part.bytes, "\r\n");
  } else if (setup_.is_redis && databases_.empty()) {
    take_databases();
  } else if (setup_.is_redis) {
    take_scanned();
  }
  if (setup_.is_redis && (databases_.empty() || !batch_.error.empty())) {
    databases_.clear();
    ++server_;
  }
  setup_.calls.release(call);
  call_ = nullptr;
  setup_.loop.defer(setup_.on_listed);
  return call::Flow::Continue;
}

void KeyLister::take_databases() {
  const backend::RedisOptions& options = snapshot_of(*batch_.server.pool)->options.redis;
  pool::KeyspaceSums sums;
  pool::add_keyspace(reply_, sums);
  for (const auto& [database, sum] : sums) {
    if (database >= options.db_base + first_database_ &&
        database - options.db_base < options.databases) {
      databases_.push_back(database - options.db_base);
    }
  }
  cursor_ = kFirstCursor;
  if (reply_.find("# Keyspace") == std::string::npos) {
    batch_.error = "its reply to INFO has no Keyspace section";
  }
}

void KeyLister::take_scanned() {
  std::vector<std::string_view> parts;
  std::vector<std::string_view> keys;
  if (!resp::split_array(reply_, parts) || parts.size() != 2 ||
      !resp::split_words(parts[1], keys)) {
    batch_.error = "its reply to SCAN is malformed";
    return;
  }
  for (const std::string_view key : keys) {
    keep(key);
  }
  cursor_ = resp::bulk_of(parts[0]).value_or("");
  if (cursor_ == kFirstCursor) {
    databases_.pop_back();
  }
}

/// The dump delivers whole lines, such as "key=a%20b exp=-1 la=...".
void KeyLister::take_dumped(std::string_view lines) {
  while (!lines.empty()) {
    const std::string_view line = base::take_until(lines, "\n");
    const std::string_view word = line.substr(0, line.find(' '));
    const auto key = word.starts_with(kDumpedKeyPrefix)
                         ? http::percent_decoded(word.substr(kDumpedKeyPrefix.size()))
                         : std::nullopt;
    if (key) {
      const std::size_t size_at = line.find(kDumpedSizePrefix);
      item_bytes_ = size_at == std::string_view::npos
                        ? 0
                        : base::leading_number(line.substr(size_at + kDumpedSizePrefix.size()));
      keep(*key);
    } else {
      batch_.error = "its list of keys is malformed";
    }
  }
  batch_.is_cut = batch_bytes_ >= kListedBytesMax;
}

void KeyLister::keep(std::string_view key) {
  if (setup_.is_wanted(key)) {
    batch_bytes_ += sizeof(std::string) + key.size();
    batch_.keys.emplace_back(key);
  }
}

}  // namespace kvferry::route
