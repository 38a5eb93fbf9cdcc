#include "server/cli/backup/redis_source.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "ring/model/backup.h"
#include "ring/model/codec.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/values.h"
#include "server/cli/backup/transfer_text.h"
#include "server/cli/backup/value_pieces.h"

namespace kvferry::cli {
namespace {

/// This limits a SCAN page, because the server may buffer all the values of one page.
constexpr std::string_view kRedisSourcePageKeys = "100";
/// A key whose type keeps changing fails the copy after this many reads.
constexpr unsigned kRedisSourceRoundsMax = 8;

class RedisCopy {
 public:
  RedisCopy(const RedisUrl& url, BackupWriter& writer, ProgressLine& line)
      : url_(url), server_(url), writer_(writer), line_(line) {}

  base::Result<void> run() {
    const std::string reply = server_.call({"INFO"});
    const std::string_view info = resp::bulk_of(reply).value_or("");
    if (info.find("# Keyspace") == std::string_view::npos) {
      server_.reject("INFO, which must have a Keyspace section", reply);
    }
    if (resp::info_field(info, "cluster_enabled") == "1") {
      line_.print(
          "warning: this node of a Redis Cluster has only its own slots; restore from each "
          "primary, with --replace");
    }
    // These probes have no arguments. A command that exists then fails with a different error.
    has_expiry_times_ = !is_unknown(server_.call({"PEXPIRETIME"}));
    has_field_expiry_ = !is_unknown(server_.call({"HPTTL"}));
    copy_libraries();
    for (const std::uint16_t database : find_databases(info)) {
      copy_database(database);
    }
    if (!server_.is_sound()) {
      return base::Error(base::ErrorCode::Refused,
                         fmt::format("cannot read the server at {}:{}: {}", url_.host, url_.port,
                                     server_.error()));
    }
    writer_.add(BackupFrame::Keys, chunk_);
    return writer_.finish();
  }

 private:
  using Encoding = convergence::Encoding;

  static bool is_unknown(std::string_view reply) { return reply.starts_with("-ERR unknown"); }

  /// Reads lines such as "db0:keys=5,expires=0".
  std::vector<std::uint16_t> find_databases(std::string_view info) {
    constexpr std::string_view kLineStart = "\ndb";
    constexpr std::string_view kCount = ":keys=";
    std::vector<std::uint16_t> databases;
    for (std::size_t at = info.find(kLineStart); at != std::string_view::npos;
         at = info.find(kLineStart)) {
      info.remove_prefix(at + kLineStart.size());
      const std::string_view name = info.substr(0, info.find(':'));
      if (!info.substr(name.size()).starts_with(kCount)) {
        continue;
      }
      const auto number = base::to_number<std::uint16_t>(name);
      if (!number) {
        server_.fail("it has keys in a database above 65535");
      } else if (url_.database.value_or(*number) == *number) {
        databases.push_back(*number);
        expected_keys_ += base::leading_number(info.substr(name.size() + kCount.size()));
      }
    }
    return databases;
  }

  void copy_libraries() {
    const std::string reply = server_.call({"FUNCTION", "LIST", "WITHCODE"});
    std::vector<std::string_view> libraries;
    if (!resp::split_array(reply, libraries) && !is_unknown(reply)) {
      server_.reject("FUNCTION LIST", reply);
    }
    for (const std::string_view library : libraries) {
      std::vector<std::string_view> fields;
      resp::split_array(library, fields);
      for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
        if (resp::bulk_of(fields[i]) == "library_code") {
          writer_.add(BackupFrame::Library, resp::bulk_of(fields[i + 1]).value_or(""));
        }
      }
    }
  }

  void copy_database(std::uint16_t database) {
    if (std::exchange(database_, database) != database) {
      if (const std::string reply = server_.call({"SELECT", std::to_string(database)});
          reply != "+OK\r\n") {
        server_.reject("SELECT", reply);
      }
    }
    for (std::string cursor = "0"; !cursor.empty() && server_.is_sound() && writer_.status();) {
      const std::string reply = server_.call({"SCAN", cursor, "COUNT", kRedisSourcePageKeys});
      convergence::ScanPage page = convergence::read_scan_reply(reply);
      if (page.outcome != convergence::StoreOutcome::Done) {
        server_.reject("SCAN", reply);
      }
      for (unsigned round = 0; !page.keys.empty() && round < kRedisSourceRoundsMax; ++round) {
        page.keys = copy_keys(page.keys);
      }
      if (!page.keys.empty()) {
        server_.fail(key_text(database, page.keys.front()) + " keeps changing its type");
      }
      cursor = std::move(page.cursor);
    }
  }

  /// Returns the keys that were replaced while they were read.
  std::vector<std::string> copy_keys(const std::vector<std::string>& keys) {
    for (const std::string& key : keys) {
      convergence::append_command(server_.output(), {"TYPE", key});
    }
    std::vector<Encoding> encodings;
    std::string reads;
    for (const std::string& key : keys) {
      const std::string reply = server_.receive();
      std::string_view type;
      if (!resp::ReplyCursor(reply).text(type)) {
        server_.reject(key_text(database_, key), reply);
      }
      encodings.push_back(type == "none" ? Encoding::String : convergence::encoding_of_type(type));
      append_reads(reads, key, encodings.back());
    }
    server_.output() += reads;
    std::vector<std::string> replaced;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (!take_key(keys[i], encodings[i])) {
        replaced.push_back(keys[i]);
      }
    }
    return replaced;
  }

  void append_reads(std::string& out, std::string_view key, Encoding encoding) const {
    encoding == Encoding::String ? convergence::append_command(out, {"GET", key})
                                 : convergence::append_value_read(out, key, encoding);
    if (encoding == Encoding::Hash && has_field_expiry_) {
      convergence::append_value_read(out, key, Encoding::Dump);
    }
    convergence::append_command(out, {has_expiry_times_ ? "PEXPIRETIME" : "PTTL", key});
  }

  /// Receives the replies to append_reads(), and returns false if the key has another type now.
  bool take_key(std::string_view key, Encoding encoding) {
    std::string reply = server_.receive();
    if (encoding == Encoding::Hash && has_field_expiry_) {
      std::string dump = server_.receive();
      if (dump.starts_with('-') ||
          convergence::has_field_expiry(resp::bulk_of(dump).value_or(""))) {
        reply = std::move(dump);
        encoding = Encoding::Dump;
      }
    }
    const convergence::Expiry expiry = take_expiry(key);
    if (expiry == convergence::kAbsent || reply == convergence::kNullBulk || reply == "*0\r\n") {
      return true;
    }
    if (reply.starts_with("-WRONGTYPE")) {
      return false;
    }
    const bool is_bulk = encoding == Encoding::String || encoding == Encoding::Dump;
    if (reply.starts_with(is_bulk ? '$' : '*')) {
      add({.database = database_,
           .key = key,
           .expiry = expiry,
           .encoding = static_cast<std::uint8_t>(encoding),
           .value = resp::bulk_of(reply).value_or(reply)});
    } else {
      server_.reject(key_text(database_, key), reply);
    }
    return true;
  }

  convergence::Expiry take_expiry(std::string_view key) {
    const std::string reply = server_.receive();
    const std::optional<std::int64_t> time = resp::integer_of(reply);
    if (!time) {
      server_.reject(key_text(database_, key), reply);
      return convergence::kAbsent;
    }
    const std::int64_t now =
        std::chrono::floor<base::Millis>(std::chrono::system_clock::now().time_since_epoch())
            .count();
    return has_expiry_times_ || *time < 0 ? *time : now + std::min(*time, INT64_MAX - now);
  }

  void add(const convergence::BackupKey& key) {
    ++keys_;
    for (const std::string& piece : pieces_of(key)) {
      chunk_ += piece;
      if (chunk_.size() >= convergence::kBackupChunkBytes) {
        writer_.add(BackupFrame::Keys, std::exchange(chunk_, {}));
        show_transfer(line_, "read", keys_, expected_keys_, keys_);
      }
    }
  }

  const RedisUrl& url_;
  RedisConnection server_;
  BackupWriter& writer_;
  ProgressLine& line_;
  bool has_expiry_times_ = false;
  bool has_field_expiry_ = false;
  std::uint16_t database_ = 0;
  std::string chunk_;
  std::uint64_t keys_ = 0;
  std::uint64_t expected_keys_ = 0;
};

}  // namespace

base::Result<void> copy_redis(const RedisUrl& url, BackupWriter& writer, ProgressLine& line) {
  return RedisCopy(url, writer, line).run();
}

}  // namespace kvferry::cli
