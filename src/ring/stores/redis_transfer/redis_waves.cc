#include "ring/stores/redis_transfer/redis_waves.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <numeric>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "ring/model/audit.h"
#include "ring/model/timeouts.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/values.h"

namespace kvferry::convergence {
namespace {

/// GETRANGE reads this many bytes of each key, so that even kWaveKeysMax keys stay within
/// kWaveBytesMax. A string that returns this many bytes may be longer, and is read again.
constexpr std::size_t kShortStringBytes = kWaveBytesMax / kWaveKeysMax;
/// A bulk load must have read at least this many keys before the node concludes that the server
/// holds only short strings.
constexpr std::size_t kSampleKeysMin = 64;
/// One script reads or restores at most this many keys, because a script blocks the server.
constexpr std::size_t kWaveScriptKeysMax = 64;
/// A restoring script takes no further DUMP once its DUMPs total this many bytes. The script also
/// neither restores nor replaces a single value above this size.
constexpr std::size_t kRestoreBytesMax = std::size_t{64} << 10;

/// Keys, each with its position in the request.
struct WaveKeys {
  std::vector<std::string> names{};
  std::vector<std::size_t> positions{};

  void add(std::string name, std::size_t position) {
    names.push_back(std::move(name));
    positions.push_back(position);
  }
};

/// Returns the leading keys of `keys` that are in the same database as the first key.
std::span<const std::string> leading_database(std::span<const std::string> keys) {
  const auto end = std::ranges::find_if(
      keys, [&](const std::string& key) { return database_of(key) != database_of(keys.front()); });
  return {keys.begin(), end};
}

Expiry expiry_in_reply(std::string_view reply) {
  return resp::integer_of(reply).value_or(kAbsent);
}

class RedisWaveLoad : public std::enable_shared_from_this<RedisWaveLoad> {
 public:
  RedisWaveLoad(RedisLink& link, RedisReads& reads, WaveHistory& history, const ValueForm& form,
                WaveDone<Loaded> done)
      : link_(link), reads_(reads), history_(history), form_(form), done_(std::move(done)) {}

  void start(std::vector<std::string> keys) {
    std::vector<std::size_t> order(keys.size());
    std::iota(order.begin(), order.end(), 0);
    if (std::ranges::any_of(keys, has_database)) {
      std::ranges::stable_sort(order, {}, [&](std::size_t at) { return database_of(keys[at]); });
    }
    unmeasured_.names.reserve(keys.size());
    for (const std::size_t position : order) {
      unmeasured_.add(std::move(keys[position]), position);
    }
    if (history_.values == WaveHistory::Values::ShortStrings && link_.copies_pieces) {
      strings_ = std::exchange(unmeasured_, {});
      was_absent_.assign(order.size(), false);
      read_strings(Reader::GetRange);
    } else {
      measure();
    }
  }

 private:
  enum class Reader : std::uint8_t { GetRange, Mget };

  std::uint64_t whole_bytes_max() const {
    return form_.budget == 0 ? kWholeValueBytesMax : form_.budget;
  }

  void fail(std::size_t position) {
    done_.on_key(position, {});
    done_.on_end();
  }

  void report(std::size_t position, Loaded&& loaded) {
    bytes_ += loaded.item.value.bytes.size();
    done_.on_key(position, std::move(loaded));
  }

  std::string& ask_for(std::string_view command_head, const std::string& key) {
    std::string& out = reads_.commands_in(database_of(key));
    out += command_head;
    append_bulk(out, plain_key_of(key));
    return out;
  }

  void ask_for_expiry(const std::string& key) { ask_for("*2\r\n$11\r\nPEXPIRETIME\r\n", key); }

  void measure() {
    if (unmeasured_.names.empty()) {
      run_script();
      return;
    }
    append_command(reads_.commands_in(0), {"EVAL", kPermissionScript, "0", "HMGET kvf:0 f"});
    for (const std::string& key : unmeasured_.names) {
      ask_for("*3\r\n$6\r\nMEMORY\r\n$5\r\nUSAGE\r\n", key);
    }
    reads_.query({}, {}, [self = shared_from_this()](std::span<const Version>, Replies replies) {
      self->on_sizes(replies);
    });
  }

  void on_sizes(Replies replies) {
    WaveKeys keys = std::exchange(unmeasured_, {});
    if (!link_.accept_outages(replies)) {
      fail(keys.positions.front());
      return;
    }
    history_.allows_hmget = resp::bulk_of(replies.next()) == "";
    strings_ = {};
    was_absent_.clear();
    std::uint64_t bytes = bytes_;
    for (std::size_t at = 0; at < keys.names.size() && bytes < kWaveBytesMax; ++at) {
      const auto size = static_cast<std::uint64_t>(resp::integer_of(replies.next()).value_or(0));
      bytes += std::min(size, whole_bytes_max());
      if (size >= kShortStringBytes) {
        history_.values = WaveHistory::Values::Mixed;
      }
      if (size <= whole_bytes_max()) {
        was_absent_.push_back(size == 0);
        strings_.add(std::move(keys.names[at]), keys.positions[at]);
      } else {
        others_.add(std::move(keys.names[at]), keys.positions[at]);
      }
    }
    if (strings_.names.empty()) {
      run_script();
    } else {
      read_strings(Reader::Mget);
    }
  }

  /// Whether the key at index `at` of `strings_` needs a PEXPIRETIME, whose reply also shows
  /// whether the key is absent.
  bool needs_expiry(std::size_t at) const {
    return may_expire_ || was_absent_[at] || has_database(strings_.names[at]);
  }

  /// Appends a GETRANGE for each key, or one MGET for all. The `keys` must be in one database.
  void ask_for_strings(Reader reader, std::span<const std::string> keys) {
    KVF_AUDIT(are_in_one_database(keys));
    if (reader == Reader::GetRange) {
      std::string range;
      append_bulk(range, "0");
      append_bulk(range, Decimal(kShortStringBytes - 1).text());
      for (const std::string& key : keys) {
        ask_for("*4\r\n$8\r\nGETRANGE\r\n", key) += range;
      }
      return;
    }
    std::string& out = reads_.commands_in(database_of(keys.front()));
    append_array_header(out, 1 + keys.size());
    append_bulk(out, "MGET");
    for (const std::string& key : keys) {
      append_bulk(out, plain_key_of(key));
    }
  }

  /// Reads the keys in `strings_` as strings. Each key normally needs a PEXPIRETIME too. If the
  /// server is believed to have no key with an expiry time, a single INFO keyspace is sent instead,
  /// to check that this is still true.
  void read_strings(Reader reader) {
    may_expire_ = link_.has_expiring_keys;
    if (!may_expire_) {
      append_command(reads_.commands_in(0), {"INFO", "keyspace"});
    }
    for (std::size_t at = 0; at < strings_.names.size();) {
      const auto keys = leading_database(std::span(strings_.names).subspan(at));
      ask_for_strings(reader, keys);
      for (const std::string& key : keys) {
        if (needs_expiry(at++)) {
          ask_for_expiry(key);
        }
      }
    }
    auto on_values = [self = shared_from_this(), reader](std::span<const Version> versions,
                                                         Replies replies) {
      self->on_strings(reader, versions, replies);
    };
    if (history_.allows_hmget) {
      reads_.query_runs(strings_.names, std::move(on_values));
    } else {
      reads_.query(strings_.names, {}, std::move(on_values));
    }
  }

  void on_strings(Reader reader, std::span<const Version> versions, Replies replies) {
    if (!link_.accept_outages(replies)) {
      fail(strings_.positions.front());
      return;
    }
    if (!may_expire_) {
      link_.note_expiring_keys(replies.next());
      if (link_.has_expiring_keys) {
        read_strings(reader);
        return;
      }
    }
    std::vector<std::string_view> values;
    for (std::size_t at = 0; at < strings_.names.size();) {
      const std::size_t count = leading_database(std::span(strings_.names).subspan(at)).size();
      if (reader == Reader::GetRange) {
        values.resize(count);
        std::ranges::generate(values, [&replies] { return replies.next(); });
      } else if (!resp::split_array(replies.next(), values) || values.size() != count) {
        values.assign(count, kNullBulk);
      }
      for (const std::string_view value : values) {
        const Expiry expiry = needs_expiry(at) ? expiry_in_reply(replies.next()) : kPersistent;
        take_string(reader, at, value, {StoreOutcome::Done, {versions[at], expiry}});
        ++at;
      }
    }
    if (history_.values == WaveHistory::Values::Unknown && versions.size() >= kSampleKeysMin) {
      history_.values = WaveHistory::Values::ShortStrings;
    }
    measure();
  }

  /// Passes the key's result to the caller if `value` is the key's whole content. Otherwise queues
  /// the key for the next, more general way of reading.
  void take_string(Reader reader, std::size_t at, std::string_view value, Loaded&& loaded) {
    if (!loaded.item.is_present()) {
      report(strings_.positions[at], std::move(loaded));
      return;
    }
    const std::optional<std::string_view> bytes = resp::bulk_of(value);
    // The size is checked even after MEMORY USAGE, because the string may have grown beyond the
    // size of one piece since.
    const std::uint64_t bytes_max =
        reader == Reader::Mget ? whole_bytes_max() : kShortStringBytes - 1;
    WaveKeys& next_step = reader == Reader::Mget ? others_ : unmeasured_;
    if (!bytes || bytes->size() > bytes_max) {
      history_.values = WaveHistory::Values::Mixed;
      next_step.add(std::move(strings_.names[at]), strings_.positions[at]);
    } else if (reader == Reader::GetRange && bytes->empty() && !needs_expiry(at)) {
      // GETRANGE gives the same reply for an absent key as for an empty string.
      next_step.add(std::move(strings_.names[at]), strings_.positions[at]);
    } else {
      loaded.item.value.bytes = *bytes;
      report(strings_.positions[at], std::move(loaded));
    }
  }

  /// Reads the next keys of `others_` with a script. The script counts the bytes that it returns,
  /// because MEMORY USAGE only estimates the size of a collection.
  void run_script() {
    const auto rest = std::span<const std::string>(others_.names).subspan(next_other_);
    if (rest.empty() || bytes_ >= kWaveBytesMax) {
      done_.on_end();
      return;
    }
    const auto keys = leading_database(rest.first(std::min(rest.size(), kWaveScriptKeysMax)));
    append_wave_load(reads_.commands_in(database_of(keys.front())), link_, form_, keys,
                     kWaveBytesMax - bytes_);
    for (const std::string& key : keys) {
      ask_for_expiry(key);
    }
    reads_.query(keys, form_.budget == 0 ? kSlowWorkTimeMax : base::Millis(0),
                 [self = shared_from_this()](std::span<const Version> versions, Replies replies) {
                   self->on_script(versions, replies);
                 });
  }

  void on_script(std::span<const Version> versions, Replies replies) {
    if (!link_.accept_outages(replies)) {
      fail(others_.positions[next_other_]);
      return;
    }
    const std::string_view reply = replies.next();
    std::vector<std::string_view> values;
    if (!resp::split_array(reply, values) || values.empty() || values.size() > versions.size()) {
      // The script has returned an error instead of a list of values. Report the error for the
      // first of its keys only, so that the next script starts at the second key and the load makes
      // progress.
      values = {reply};
    }
    for (std::size_t i = 0; i < values.size(); ++i) {
      Loaded loaded{StoreOutcome::Done, {versions[i], expiry_in_reply(replies.next())}};
      take_first_piece(values[i], loaded);
      report(others_.positions[next_other_++], std::move(loaded));
    }
    run_script();
  }

  RedisLink& link_;
  RedisReads& reads_;
  WaveHistory& history_;
  const ValueForm form_;
  WaveDone<Loaded> done_;
  // The keys that still need MEMORY USAGE. Like `strings_`, they are sorted by database.
  WaveKeys unmeasured_;
  WaveKeys strings_;  // The keys that GETRANGE or MGET is reading.
  // For each key in `strings_`, whether MEMORY USAGE found it absent.
  std::vector<bool> was_absent_;
  // The keys that need a script. Those before the index `next_other_` are done.
  WaveKeys others_;
  // Whether the last read_strings() assumed that keys may have expiry times.
  bool may_expire_ = false;
  std::size_t next_other_ = 0;
  std::size_t bytes_ = 0;
};

/// The DUMP values that one call of lua/restore_wave.lua restores.
struct Restoration {
  std::vector<KeyedItem> items{};
  std::vector<std::size_t> positions{};
  std::size_t bytes = 0;
};
using InstallWavePtr = std::shared_ptr<OpenWave<StoreOutcome>>;

bool is_restorable(const RedisLink& link, const KeyedItem& one) {
  const bool is_small_dump = static_cast<Encoding>(one.item.value.encoding) == Encoding::Dump &&
                             one.item.value.bytes.size() <= kRestoreBytesMax;
  const bool takes_writes = link.write_ban.empty() && !link.is_full;
  return is_small_dump && takes_writes && one.item.is_present() && !one.item.version.is_zero() &&
         link.can_hold(database_of(one.key));
}

std::string restore_command(const RedisLink& link, std::span<const KeyedItem> items) {
  constexpr std::size_t kWordsPerKey = 7;
  const Decimal bytes_max(kRestoreBytesMax);
  const std::array<std::string_view, 5> head = {"EVAL", kRestoreWaveScript, "0",
                                                link.version_db_text, bytes_max.text()};
  std::string out;
  append_array_header(out, head.size() + (kWordsPerKey * items.size()));
  for (const std::string_view word : head) {
    append_bulk(out, word);
  }
  for (const auto& [key, item] : items) {
    const Expiry expiry = item.expiry == kPersistent ? 0 : std::max<Expiry>(item.expiry, 1);
    append_bulk(out, Decimal(link.server_database(database_of(key))).text());
    append_bulk(out, plain_key_of(key));
    append_bulk(out, Decimal(expiry).text());
    append_bulk(out, item.value.bytes);
    append_segment_name(out, segment_of(key));
    append_bulk(out, key);
    append_bulk(out, {pack_version(item.version).data(), kVersionBytes});
  }
  return out;
}

/// Returns the restoring script's result for each key, or an empty vector if the store has closed.
std::vector<std::string_view> restore_results(RedisLink& link, const Restoration& part,
                                              const Replies& replies) {
  std::vector<std::string_view> results;
  if (!link.accept_outages(replies)) {
    return {};
  }
  if (!resp::split_array(replies.all.front(), results) || results.size() != part.items.size()) {
    // The script may have stopped after writing a value and before writing its version, so the next
    // Store::open() must delete these keys.
    for (const KeyedItem& one : part.items) {
      link.spoiled_keys.push_back(one.key);
    }
    link.close_for(replies.all.front());
    return {};
  }
  return results;
}

void restore_part(RedisLink& link, Store& store, Restoration part, const InstallWavePtr& wave) {
  for (const KeyedItem& one : part.items) {
    link.claim(database_of(one.key));
  }
  link.note_keys(1);
  link.recent.clear();
  link.session.send(restore_command(link, part.items));
  link.session.expect(
      1, {}, [&link, &store, wave, wipes = link.wipes, sent = std::move(part)](Replies replies) {
        const std::vector<std::string_view> results = restore_results(link, sent, replies);
        for (std::size_t i = 0; i < sent.items.size(); ++i) {
          auto finish = wave->part_for(sent.positions[i]);
          if (results.empty()) {
            finish(StoreOutcome::Failed);
          } else if (results[i] == ":1\r\n") {
            finish(StoreOutcome::Done);
          } else if (wipes != link.wipes) {
            // The script did not restore the key, and the node has deleted all data since sending
            // the script, as for FLUSHALL. Do not retry, because that would bring the deleted key
            // back.
            finish(StoreOutcome::Rejected);
          } else {
            store.install(sent.items[i].key, sent.items[i].item, std::move(finish));
          }
        }
      });
}

}  // namespace

void load_redis_wave(RedisLink& link, RedisReads& reads, WaveHistory& history,
                     std::vector<std::string> keys, const ValueForm& form, WaveDone<Loaded> done) {
  std::make_shared<RedisWaveLoad>(link, reads, history, form, std::move(done))
      ->start(std::move(keys));
}

void install_redis_wave(RedisLink& link, Store& store, std::vector<KeyedItem> items,
                        WaveDone<StoreOutcome> done) {
  const InstallWavePtr wave = OpenWave<StoreOutcome>::start(items.size(), std::move(done));
  Restoration part;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (!is_restorable(link, items[i])) {
      store.install(items[i].key, items[i].item, wave->part_for(i));
      continue;
    }
    part.bytes += items[i].item.value.bytes.size();
    part.items.push_back(std::move(items[i]));
    part.positions.push_back(i);
    if (part.items.size() == kWaveScriptKeysMax || part.bytes >= kRestoreBytesMax) {
      restore_part(link, store, std::exchange(part, {}), wave);
    }
  }
  if (!part.items.empty()) {
    restore_part(link, store, std::move(part), wave);
  }
}

}  // namespace kvferry::convergence
