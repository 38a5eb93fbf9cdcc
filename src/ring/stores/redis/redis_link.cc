#include "ring/stores/redis/redis_link.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "ring/model/audit.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

struct ErrorAdvice {
  std::string_view prefix;
  std::string_view advice;
};

constexpr std::array kOutages = {
    ErrorAdvice{"LOADING ", "wait until it has loaded its data"},
    ErrorAdvice{"BUSY ", "wait for the running script, or end it with SCRIPT KILL"},
    ErrorAdvice{"READONLY ", "point the pool at a primary, or run REPLICAOF NO ONE"},
    ErrorAdvice{"MASTERDOWN ", "point the pool at a primary, or run REPLICAOF NO ONE"},
    ErrorAdvice{"MISCONF ", "repair its persistence, which its own log explains"},
    ErrorAdvice{"NOREPLICAS ", "restore its replicas, or lower min-replicas-to-write"},
    ErrorAdvice{"NOAUTH ", "set the pool's user and password"},
    ErrorAdvice{"WRONGPASS ", "correct the pool's user and password"},
};

std::string_view advice_for_own_command(std::string_view reply) noexcept {
  if (const std::string_view advice = outage_advice(reply); !advice.empty()) {
    return advice;
  }
  const auto mentions = [reply](std::string_view words) {
    return is_redis_error(reply) && reply.find(words) != std::string_view::npos;
  };
  if (mentions("NOPERM") || mentions("can't run this command") || mentions("ACL failure")) {
    return "allow the command for the pool's user with ACL SETUSER";
  }
  if (mentions("DB index")) {
    return "set version_db and db_base below the server's `databases` setting";
  }
  if (mentions("nknown")) {
    return "convergence needs Redis 7.0 or later, or Valkey, without renamed commands";
  }
  if (mentions("WRONGTYPE")) {
    return "set version_db to a database that nothing else uses";
  }
  return "check that the server is a standalone Redis 7.0 or later, or Valkey, and see its log";
}

/// A stack buffer for the short RESP fragments before or after a key. Appending the buffer to a
/// string once is faster than appending each fragment.
class RecordText {
 public:
  RecordText& add(std::string_view piece) noexcept {
    size_ += piece.copy(bytes_.data() + size_, piece.size());
    return *this;
  }
  RecordText& add_line(std::uint32_t number) noexcept {
    char* const begin = bytes_.data();
    size_ = static_cast<std::size_t>(
        std::to_chars(begin + size_, begin + size_ + kDigitsMax, number).ptr - begin);
    return add("\r\n");
  }
  RecordText& add_segment_name(std::uint32_t segment) noexcept {
    static_assert(kSegmentBits <= 16, "the length of a name has one digit");
    const std::size_t name_at = add("$0\r\n").size_;
    add("kvf:").add_line(segment);
    bytes_[name_at - 3] = static_cast<char>('0' + (size_ - 2 - name_at));
    return *this;
  }
  RecordText& add_length_of(std::string_view key) noexcept {
    return add("$").add_line(static_cast<std::uint32_t>(key.size()));
  }
  std::string_view text() const noexcept { return {bytes_.data(), size_}; }

 private:
  static constexpr std::size_t kDigitsMax = 10;
  std::array<char, 48> bytes_{};
  std::size_t size_ = 0;
};

}  // namespace

void append_segment_name(std::string& out, std::uint32_t segment) {
  out += RecordText().add_segment_name(segment).text();
}

bool are_in_one_database(std::span<const std::string> keys) {
  return std::ranges::all_of(keys, [keys](const std::string& key) {
    return database_of(key) == database_of(keys.front());
  });
}

void append_record_read(std::string& out, std::string_view key, std::uint64_t key_hash) {
  KVF_AUDIT(key_hash == hash_bytes(key));
  RecordText head;
  head.add("*3\r\n$4\r\nHGET\r\n").add_segment_name(segment_of_hash(key_hash)).add_length_of(key);
  out.append(head.text()).append(key).append("\r\n");
}

std::size_t append_record_runs(std::string& out, std::string_view name,
                               std::span<const std::string> keys) {
  std::size_t count = 0;
  for (; !keys.empty(); ++count) {
    const std::uint32_t segment = segment_of(keys.front());
    const auto end = std::ranges::find_if(
        keys, [segment](const std::string& key) { return segment_of(key) != segment; });
    const std::span run(keys.begin(), end);
    append_array_header(out, 2 + run.size());
    append_bulk(out, name);
    append_segment_name(out, segment);
    for (const std::string& key : run) {
      append_bulk(out, key);
    }
    keys = keys.subspan(run.size());
  }
  return count;
}

void append_record_change(std::string& out, std::string_view key, const Version& version) {
  RecordText head;
  RecordText tail;
  if (version.is_zero()) {
    head.add("*3\r\n$4\r\nHDEL\r\n");
  } else {
    static_assert(kVersionBytes == 16);
    head.add("*4\r\n$4\r\nHSET\r\n");
    tail.add("\r\n$16\r\n").add({pack_version(version).data(), kVersionBytes});
  }
  head.add_segment_name(segment_of(key)).add_length_of(key);
  out.append(head.text()).append(key).append(tail.add("\r\n").text());
}

std::string_view outage_advice(std::string_view error) noexcept {
  if (!is_redis_error(error)) {
    return {};
  }
  error.remove_prefix(1);
  constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of: ";
  if (error.starts_with(kAborted)) {
    error.remove_prefix(kAborted.size());
  }
  for (const ErrorAdvice& outage : kOutages) {
    if (error.starts_with(outage.prefix)) {
      return outage.advice;
    }
  }
  return {};
}

std::string cause_of_abort(std::string_view error) {
  constexpr std::string_view kBecause = "-EXECABORT Transaction discarded because of: ";
  return error.starts_with(kBecause) ? "-" + std::string(error.substr(kBecause.size()))
                                     : std::string(error);
}

bool is_write_ban(std::string_view error) noexcept {
  return error.starts_with("-MISCONF ") || error.starts_with("-NOREPLICAS ");
}

RedisLink::RedisLink(const StoreContext& store_context, backend::SessionHost& host,
                     const pool::PoolSnapshot& pool, std::size_t index)
    : context(store_context),
      session(store_context.loop, host, session_setup(pool, index)),
      data_db(pool.options.redis.db_base),
      data_db_text(std::to_string(data_db)),
      version_db_text(std::to_string(store_context.options.version_db)),
      databases_max(std::max(pool.options.redis.databases, 1U)) {
  session.before_others(base::Delegate<void()>::to<&Settlements::flush>(&settlements));
  append_command(select_data, {"SELECT", data_db_text});
  append_command(select_versions, {"SELECT", version_db_text});
}

void RedisLink::append_select(std::string& out, std::uint32_t database) const {
  append_command(out, {"SELECT", Decimal(server_database(database)).text()});
}

void RedisLink::claim(std::uint32_t database) {
  if (!databases.insert(database).second) {
    return;
  }
  std::string command;
  append_command(command, {"EVAL", kClaimScript, "0", version_db_text, Decimal(database).text(),
                           data_db_text});
  session.send(command);
  session.expect(1, {}, [this, database](Replies replies) {
    if (!replies.is_lost && is_write_ban(replies.all.front())) {
      // The server is read-only, so it also refuses the write that needed this database.
      databases.erase(database);
    } else {
      accept(replies);
    }
  });
}

void RedisLink::send_forced(std::string_view commands) {
  std::string arguments;
  for (const std::string_view word : std::initializer_list<std::string_view>{
           "EVAL", kForcedCommandsScript, "0", version_db_text}) {
    append_bulk(arguments, word);
  }
  std::int64_t total = 4;
  resp::ReplyCursor cursor(commands);
  for (std::string_view command; cursor.value(command);) {
    std::int64_t count = 0;
    resp::ReplyCursor(command).array(count);
    append_bulk(arguments, Decimal(count).text());
    arguments += command.substr(command.find('\n') + 1);
    total += 1 + count;
  }
  std::string header;
  append_array_header(header, static_cast<std::size_t>(total));
  session.reserved().send(header);
  session.reserved().send(arguments);
}

void RedisLink::close_for(std::string_view reply) {
  session.close("the server answered " + quote_reply(reply) + "; " +
                std::string(advice_for_own_command(reply)));
}

bool RedisLink::accept(const Replies& replies) {
  const auto error = std::ranges::find_if(replies.all, is_redis_error);
  if (error != replies.all.end()) {
    close_for(*error);
    return false;
  }
  return !replies.is_lost;
}

bool RedisLink::accept_outages(const Replies& replies) {
  const auto error = std::ranges::find_if(replies.all, [](std::string_view reply) {
    return !outage_advice(reply).empty() || reply.starts_with("-NOPERM");
  });
  if (error != replies.all.end()) {
    close_for(*error);
  }
  return error == replies.all.end() && !replies.is_lost;
}

void RedisLink::note_expiring_keys(std::string_view info) {
  for (const std::uint32_t database : databases) {
    const std::string_view line =
        resp::info_field(info, "db" + std::to_string(server_database(database)));
    has_expiring_keys = has_expiring_keys || is_redis_error(info) ||
                        (!line.empty() && line.find(",expires=0,") == std::string_view::npos);
  }
}

Version RedisLink::decode_reply(std::uint64_t key_hash, std::string_view reply) {
  if (const std::optional<std::string_view> record = resp::bulk_of(reply)) {
    return decode_record(key_hash, *record);
  }
  if (reply != kNullBulk) {
    close_for(reply);
  }
  return {};
}

Version RedisLink::decode_record(std::uint64_t key_hash, std::string_view record) {
  const std::optional<Version> version = unpack_version(record);
  if (!version) {
    session.close("database " + version_db_text +
                  " holds a damaged version record; empty it with FLUSHDB, or set version_db to a "
                  "database that nothing else uses");
    return {};
  }
  for (const RecordCorrection& correction : corrections) {
    if (correction.key_hash == key_hash && correction.wrong == *version) {
      return correction.right;
    }
  }
  return *version;
}

}  // namespace kvferry::convergence
