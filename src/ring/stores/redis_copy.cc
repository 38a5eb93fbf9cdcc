#include "ring/stores/redis_copy.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "ring/model/backup.h"
#include "ring/stores/redis_scripts.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/values.h"

namespace kvferry::convergence {
namespace {

/// A key whose type keeps changing is given up after this many round trips.
constexpr unsigned kReadRoundsMax = 8;
/// A value is not read if it takes this many times the limit in the server's memory. Small elements
/// take several times more there than in any encoding.
constexpr std::uint64_t kMemoryPerValueByteMax = 8;
/// A temporary key expires after this time if the node fails before renaming it.
constexpr std::string_view kStagingLifetimeMs = "600000";

/// Reads keys in rounds until one round yields all of them. Every round reads all records again, so
/// the result is that of a single moment.
class ValueReading {
 public:
  enum class Purpose : std::uint8_t { Digest, Elements, Dump };

  ValueReading(RedisLink& link, RedisReads& reads, std::span<const std::string> keys,
               Purpose purpose)
      : link_(link), reads_(reads), keys_(keys.begin(), keys.end()), purpose_(purpose) {
    // Most loads find a string, which then takes one round.
    entries_.resize(keys.size(), {.step = purpose == Purpose::Digest ? Step::Size : Step::String});
  }

  static void run(std::unique_ptr<ValueReading> reading) {
    ValueReading& self = *reading;
    base::Millis extra_time{0};
    for (std::size_t i = 0; i < self.keys_.size(); ++i) {
      self.add_step(self.keys_[i], self.entries_[i]);
      extra_time += backend::time_for_bytes(self.entries_[i].memory_bytes);
    }
    // A value may be far larger than its estimate.
    if (self.purpose_ != Purpose::Digest && self.entries_.front().step == Step::Content) {
      extra_time = std::max(
          extra_time, backend::time_for_bytes(self.link_.context.value_limit(self.is_for_log)));
    }
    self.reads_.query(
        self.keys_, extra_time,
        [owned = std::move(reading)](std::span<const Version> versions, Replies replies) mutable {
          if (!owned->take_round(versions, replies)) {
            run(std::move(owned));
          }
        });
  }

  bool is_for_log = false;          // As in LoadTerms.
  bool seeks_field_expiry = false;  // A hash is dumped first, and stays so if its fields expire.
  Store::Done<Loaded> on_loaded;
  Store::Done<Inspection> on_inspected;

 private:
  /// Size is extrapolated from a few elements. ExactSize visits all of them.
  enum class Step : std::uint8_t { String, Size, ExactSize, Content };
  struct Entry {
    Step step = Step::String;
    std::string type{};
    std::uint64_t memory_bytes = 0;
    KeyState state{};
  };

  bool reads_stream_entries(const Entry& entry) const noexcept {
    return purpose_ == Purpose::Digest && entry.type == "stream";
  }
  Encoding encoding_of(const Entry& entry) const noexcept {
    return purpose_ == Purpose::Dump || (seeks_field_expiry && entry.type == "hash")
               ? Encoding::Dump
               : encoding_of_type(entry.type);
  }

  void add_step(std::string_view name, const Entry& entry) {
    std::string& out = reads_.commands_in(database_of(name), entry.step == Step::String ? 2 : 3);
    const std::string_view key = plain_key_of(name);
    append_command(out, {"PEXPIRETIME", key});
    if (entry.step == Step::String) {
      append_value_read(out, key, Encoding::String);
      return;
    }
    append_command(out, {"TYPE", key});
    if (entry.step == Step::Size) {
      append_command(out, {"MEMORY", "USAGE", key});
    } else if (entry.step == Step::ExactSize) {
      append_command(out, {"MEMORY", "USAGE", key, "SAMPLES", "0"});
    } else if (reads_stream_entries(entry)) {
      append_command(out, {"XRANGE", key, "-", "+"});
    } else {
      append_value_read(out, key, encoding_of(entry));
    }
  }

  /// Returns whether the reading has ended.
  bool take_round(std::span<const Version> versions, Replies replies) {
    for (const std::string_view reply : replies.all) {
      if (!outage_advice(reply).empty() || reply.starts_with("-NOPERM")) {
        link_.close_for(reply);
        replies.is_lost = true;
      }
    }
    if (replies.is_lost) {
      finish(StoreOutcome::Failed);
      return true;
    }
    bool is_complete = true;
    is_too_large_ = false;
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      entries_[i].state = {.version = versions[i]};
      is_complete = take_step(entries_[i], replies) && is_complete;
    }
    if (!is_complete && ++rounds_ < kReadRoundsMax) {
      return false;
    }
    const bool is_usable = is_complete && (purpose_ == Purpose::Digest || !is_too_large_);
    finish(is_usable ? StoreOutcome::Done : StoreOutcome::Rejected);
    return true;
  }

  /// Returns whether this round has yielded the key. Otherwise it chooses the next step.
  bool take_step(Entry& entry, Replies& replies) {
    const std::optional<std::int64_t> expiry = resp::integer_of(replies.next());
    std::string_view type = entry.step == Step::String ? "" : replies.next().substr(1);
    type = type.substr(0, type.find('\r'));
    const std::string_view reply = replies.next();
    if (!expiry) {
      return false;
    }
    entry.state.expiry = *expiry;
    if (*expiry == kAbsent) {
      entry.step = Step::String;
      return true;
    }
    if (entry.step == Step::Size || entry.step == Step::ExactSize) {
      return take_size(entry, type, reply);
    }
    if (seeks_field_expiry && type == "hash" && entry.type == type &&
        !has_field_expiry(resp::bulk_of(reply).value_or(""))) {
      seeks_field_expiry = false;
      return false;
    }
    const bool is_taken = entry.step == Step::String
                              ? take_string(entry, reply)
                              : type == entry.type && take_content(entry, reply);
    if (!is_taken) {
      entry.step = Step::Size;
    }
    return is_taken;
  }

  bool take_size(Entry& entry, std::string_view type, std::string_view reply) {
    const auto memory_bytes = static_cast<std::uint64_t>(resp::integer_of(reply).value_or(0));
    entry.memory_bytes = memory_bytes;
    if (link_.context.exceeds_value_limit(memory_bytes / kMemoryPerValueByteMax, is_for_log)) {
      if (std::exchange(entry.step, Step::ExactSize) == Step::Size) {
        return false;
      }
      is_too_large_ = true;
      entry.state.digest = opaque_digest(type, {});
      return true;
    }
    entry.type = type;
    entry.step = type == "string" ? Step::String : Step::Content;
    return false;
  }

  bool take_string(Entry& entry, std::string_view reply) {
    constexpr std::string_view kOneElement = "*1\r\n";
    const std::optional<std::string_view> bytes =
        reply.starts_with(kOneElement) ? resp::bulk_of(reply.substr(kOneElement.size()))
                                       : std::nullopt;
    if (bytes && purpose_ == Purpose::Digest) {
      entry.state.digest = string_digest(*bytes, 0);
    } else if (bytes) {
      keep(Encoding::String, *bytes);
    }
    return bytes.has_value();
  }

  bool take_content(Entry& entry, std::string_view reply) {
    if (reads_stream_entries(entry)) {
      entry.state.digest = opaque_digest(entry.type, reply);
      return reply.starts_with('*');
    }
    const Encoding encoding = encoding_of(entry);
    if (encoding == Encoding::Dump) {
      const std::string_view payload = resp::bulk_of(reply).value_or("");
      if (payload.size() < kDumpFooterBytes) {
        return false;
      }
      if (purpose_ == Purpose::Digest) {
        entry.state.digest =
            opaque_digest(entry.type, payload.substr(0, payload.size() - kDumpFooterBytes));
      } else {
        keep(encoding, payload);
      }
      return true;
    }
    if (purpose_ == Purpose::Digest) {
      entry.state.digest = collection_digest(encoding, reply).value_or(0);
      return entry.state.digest != 0;
    }
    // An empty collection is a key that has just expired.
    if (!reply.starts_with('*') || reply.starts_with("*0")) {
      return false;
    }
    keep(encoding, reply);
    return true;
  }

  void keep(Encoding encoding, std::string_view bytes) {
    is_too_large_ = link_.context.exceeds_value_limit(bytes.size(), is_for_log);
    if (!is_too_large_) {
      value_ = {.encoding = static_cast<std::uint8_t>(encoding), .bytes = std::string(bytes)};
    }
  }

  void finish(StoreOutcome outcome) {
    if (purpose_ != Purpose::Digest) {
      const KeyState& state = entries_.front().state;
      Loaded loaded{.outcome = outcome, .item = {.version = state.version}};
      if (outcome == StoreOutcome::Done) {
        loaded.item.expiry = state.expiry;
        loaded.item.value = std::move(value_);
      }
      on_loaded(std::move(loaded));
      return;
    }
    Inspection inspection{.outcome = outcome};
    if (outcome == StoreOutcome::Done) {
      for (const Entry& entry : entries_) {
        inspection.keys.push_back(entry.state);
      }
    } else if (outcome == StoreOutcome::Rejected) {
      inspection.reply = "-TRYAGAIN kvferry: a key kept changing its type while it was read\r\n";
    }
    on_inspected(std::move(inspection));
  }

  RedisLink& link_;
  RedisReads& reads_;
  const std::vector<std::string> keys_;
  const Purpose purpose_;
  std::vector<Entry> entries_;
  unsigned rounds_ = 0;
  bool is_too_large_ = false;
  Value value_;
};

struct Staging {
  std::string name;
  std::string commit;  // The command that moves the value into place.
  std::uint64_t wipes = 0;
  Store::Done<StoreOutcome> done;
};

std::string commit_command(const RedisLink& link, std::string_view staging, std::string_view key,
                           const Item& item) {
  const std::array<char, kVersionBytes> record = pack_version(item.version);
  const Decimal expiry(item.expiry);
  const Decimal database(link.server_database(database_of(key)));
  std::string out;
  append_array_header(out, 11);
  for (const std::string_view word : std::initializer_list<std::string_view>{
           "EVAL", kCommitScript, "0", database.text(), link.version_db_text, staging,
           plain_key_of(key), item.expiry == kPersistent ? std::string_view() : expiry.text()}) {
    append_bulk(out, word);
  }
  append_segment_name(out, segment_of(key));
  append_bulk(out, {record.data(), item.version.is_zero() ? 0 : record.size()});
  append_bulk(out, key);
  return out;
}

/// Appends the commands that build `value` under the key `name`, and returns their number. The last
/// reply is an array without errors if they succeed. It returns 0 for a malformed value.
std::size_t append_staging(std::string& out, const RedisLink& link, std::string_view name,
                           std::string_view key, const Value& value) {
  const auto encoding = static_cast<Encoding>(value.encoding);
  if (encoding == Encoding::String || (encoding == Encoding::Dump && link.is_full)) {
    append_command(out, {"EVAL", kStageSmallerScript, "0",
                         Decimal(link.server_database(database_of(key))).text(),
                         link.version_db_text, name, kStagingLifetimeMs, plain_key_of(key),
                         encoding == Encoding::String ? "SET" : "RESTORE", value.bytes});
    return 1;
  }
  append_command(out, {"MULTI"});
  out += link.select_versions;
  append_command(out, {"UNLINK", name});
  const std::size_t count = append_value_build(out, name, value);
  append_command(out, {"PEXPIRE", name, kStagingLifetimeMs});
  append_command(out, {"EXEC"});
  return count == 0 ? 0 : count + 5;
}

void on_staged(RedisLink& link, Staging& staging, Replies replies) {
  for (const std::string_view reply : replies.all) {
    if (!outage_advice(reply).empty() || reply.starts_with("-NOPERM")) {
      link.close_for(reply);
    }
  }
  if (replies.is_lost || !link.session.is_open()) {
    staging.done(StoreOutcome::Failed);
    return;
  }
  std::vector<std::string_view> results;
  const bool is_built = resp::split_array(replies.all.back(), results) &&
                        std::ranges::none_of(results, is_redis_error) &&
                        staging.wipes == link.wipes;
  if (!is_built) {
    staging.commit.clear();
    append_command(staging.commit, {"UNLINK", staging.name});
  }
  link.session.send(staging.commit);
  link.session.expect(1, {},
                      [&link, is_built, done = std::move(staging.done)](Replies last) mutable {
                        if (!link.accept(last)) {
                          done(StoreOutcome::Failed);
                        } else {
                          const bool is_moved = is_built && last.next() == ":1\r\n";
                          done(is_moved ? StoreOutcome::Done : StoreOutcome::Rejected);
                        }
                      });
}

}  // namespace

void load_redis_item(RedisLink& link, RedisReads& reads, const std::string& key,
                     const LoadTerms& terms, std::string_view own_format,
                     Store::Done<Loaded> done) {
  using Purpose = ValueReading::Purpose;
  auto reading = std::make_unique<ValueReading>(
      link, reads, std::span(&key, 1),
      terms.format == own_format ? Purpose::Dump : Purpose::Elements);
  reading->on_loaded = std::move(done);
  reading->is_for_log = terms.is_for_log;
  reading->seeks_field_expiry = terms.format == kBackupValueFormat;
  ValueReading::run(std::move(reading));
}

void digest_redis_keys(RedisLink& link, RedisReads& reads, std::span<const std::string> keys,
                       Store::Done<Inspection> done) {
  auto reading = std::make_unique<ValueReading>(link, reads, keys, ValueReading::Purpose::Digest);
  reading->on_inspected = std::move(done);
  ValueReading::run(std::move(reading));
}

void install_by_staging(RedisLink& link, const std::string& key, const Item& item,
                        Store::Done<StoreOutcome> done) {
  std::string name = "kvf:staging:" + std::to_string(hash_bytes(key));
  std::string commands;
  const std::size_t count = append_staging(commands, link, name, key, item.value);
  if (count == 0) {
    link.session.expect(0, {}, [refuse = std::move(done)](Replies replies) mutable {
      refuse(replies.is_lost ? StoreOutcome::Failed : StoreOutcome::Rejected);
    });
    return;
  }
  std::string commit = commit_command(link, name, key, item);
  Staging staging{.name = std::move(name),
                  .commit = std::move(commit),
                  .wipes = link.wipes,
                  .done = std::move(done)};
  link.session.send(commands);
  link.session.expect(count, backend::time_for_bytes(kMemoryPerValueByteMax * commands.size()),
                      [&link, staged = std::move(staging)](Replies replies) mutable {
                        on_staged(link, staged, replies);
                      });
}

}  // namespace kvferry::convergence
