#include "ring/stores/ring_time.h"

#include <algorithm>
#include <array>
#include <limits>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "core/base/instant.h"
#include "core/base/line_end.h"
#include "core/protocol/memcache/number.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "core/protocol/resp/words.h"
#include "ring/model/batch.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/table/dialect.h"
#include "ring/stores/values.h"

namespace kvferry::convergence {
namespace {

/// An expiry time above this value is not shifted to another clock, because the sum could overflow.
constexpr std::int64_t kShiftedTimeMax = std::numeric_limits<std::int64_t>::max() / 2;

std::int64_t shifted_time(std::int64_t time, std::int64_t shift) noexcept {
  return time < 0 || time > kShiftedTimeMax ? time : std::max<std::int64_t>(time + shift, 1);
}

Expiry shifted_expiry(Expiry expiry, std::int64_t seconds) noexcept {
  return shifted_time(expiry, seconds * kMillisPerSecond);
}

/// Both overloads check whether word number `at` of a Redis command is an absolute time. They
/// return the time's units per second (1 for seconds, 1000 for milliseconds), or 0 for any other
/// word.
std::int64_t absolute_time_unit(const redis::SetOptions& options, std::size_t at) {
  if (!options.form || options.form->is_relative || options.expiry_at != at) {
    return 0;
  }
  return options.form->is_in_seconds ? 1 : kMillisPerSecond;
}

std::int64_t absolute_time_unit(std::span<const std::string_view> words, std::size_t at) {
  const auto is = [words](std::size_t index, std::string_view name) {
    return resp::is_word(words[index], name);
  };
  const auto has = [words](std::size_t begin, std::size_t end, std::string_view name) {
    return begin < end && std::ranges::any_of(
                              words.subspan(begin, end - begin),
                              [name](auto word) { return resp::is_word(word, name); });
  };
  if (is(0, "restore")) {
    return at == 2 && has(4, words.size(), "absttl") ? kMillisPerSecond : 0;
  }
  if (is(0, "xclaim")) {
    return at > 4 && is(at - 1, "time") ? kMillisPerSecond : 0;
  }
  if (is(0, "set") || is(0, "getex")) {
    return absolute_time_unit(
        is(0, "set") ? redis::set_options_of(words) : redis::getex_options_of(words), at);
  }
  const bool is_option = (is(0, "hsetex") || is(0, "hgetex")) && at > 2 && !has(2, at, "fields");
  if (is_option ? is(at - 1, "exat") : at == 2 && (is(0, "expireat") || is(0, "hexpireat"))) {
    return 1;
  }
  if (is_option ? is(at - 1, "pxat") : at == 2 && (is(0, "pexpireat") || is(0, "hpexpireat"))) {
    return kMillisPerSecond;
  }
  return 0;
}

std::string shifted_redis_command(std::string_view command, std::int64_t seconds) {
  std::vector<std::string_view> words;
  if (!resp::split_words(command, words)) {
    return std::string(command);
  }
  for (std::size_t at = 2; at < words.size(); ++at) {
    const std::int64_t unit = absolute_time_unit(words, at);
    if (std::int64_t time = 0; unit != 0 && resp::read_integer(words[at], time) && time > 0) {
      const std::string shifted = std::to_string(shifted_time(time, seconds * unit));
      words[at] = shifted;
      std::string out;
      resp::append_request(words, out);
      return out;
    }
  }
  return std::string(command);
}

/// Returns the exptime in `word`, which is word number `at` of the memcached command `name`.
/// Returns "" if that word holds no exptime.
std::string_view exptime_in(std::string_view name, std::size_t at, std::string_view word) {
  constexpr std::array<std::string_view, 4> kStorageCommands = {"set", "add", "replace", "cas"};
  if (name == "mg" || name == "ms" || name == "ma" || name == "md") {
    return at > 1 && (word.starts_with('T') || word.starts_with('N')) ? word.substr(1) : "";
  }
  const bool is_exptime = (at == 1 && (name == "gat" || name == "gats")) ||
                          (at == 2 && name == "touch") ||
                          (at == 3 && std::ranges::count(kStorageCommands, name) != 0);
  return is_exptime ? word : "";
}

std::string shifted_memcached_command(std::string_view command, std::int64_t seconds) {
  memcache::TokenWalker words(base::without_line_end(command.substr(0, command.find('\n') + 1)));
  const std::string_view name = words.next();
  std::string out;
  std::size_t copied = 0;
  std::size_t at = 1;
  for (std::string_view word = words.next(); !word.empty(); word = words.next(), ++at) {
    const std::string_view exptime = exptime_in(name, at, word);
    std::int32_t time = 0;
    if (!exptime.empty() && memcache::read_number(exptime, time) &&
        time > base::kRelativeSecondsMax) {
      const auto begin = static_cast<std::size_t>(exptime.data() - command.data());
      out += command.substr(copied, begin - copied);
      out += std::to_string(std::clamp<std::int64_t>(time + seconds, base::kRelativeSecondsMax + 1,
                                                     std::numeric_limits<std::int32_t>::max()));
      copied = begin + exptime.size();
    }
  }
  out += command.substr(copied);
  return out;
}

void shift_field_expiry(Value& value, std::int64_t seconds) {
  std::vector<std::string_view> words;
  if (static_cast<Encoding>(value.encoding) != Encoding::ExpiringHash ||
      !split_elements(value.bytes, words)) {
    return;
  }
  std::string shifted;
  append_array_header(shifted, words.size());
  for (std::size_t at = 0; at < words.size(); ++at) {
    Expiry expiry = 0;
    const bool is_time = at % 3 == 2 && resp::read_integer(words[at], expiry);
    append_bulk(shifted, is_time ? Decimal(shifted_expiry(expiry, seconds)).text() : words[at]);
  }
  value.bytes = std::move(shifted);
}

/// Returns a batch of LogRequest or Effect with `seconds` added to its expiry times.
template <typename Element>
std::string shifted_batch(std::string_view bytes, std::int64_t seconds) {
  std::string out;
  Element element;
  for_each_in(bytes, element, [&] {
    const std::string command = with_shifted_expiry(element.command, seconds);
    element.command = command;
    if constexpr (std::is_same_v<Element, Effect>) {
      for (EffectKey& key : element.keys) {
        key.expiry = shifted_expiry(key.expiry, seconds);
      }
    }
    Encoder(out).put(element);
  });
  return out;
}

/// A copy of a LogWork whose expiry times are shifted to a server's clock, together with the
/// buffers that the copy's views point into.
struct ShiftedWork {
  std::vector<std::string> batches;
  std::vector<LogStep> steps;
  LogWork work;
};

template <typename Element>
std::unique_ptr<ShiftedWork> shifted_work(const LogWork& work, std::int64_t seconds) {
  auto shifted = std::make_unique<ShiftedWork>();
  shifted->batches.reserve(work.steps.size());
  for (const LogStep& step : work.steps) {
    shifted->steps.push_back(
        {shifted->batches.emplace_back(shifted_batch<Element>(step.bytes, seconds)), step.version});
  }
  shifted->work = work;
  shifted->work.deadline = shifted_expiry(work.deadline, seconds);
  shifted->work.steps = shifted->steps;
  // The copy gets no `sync_listener`, which receives a batch's writes early, during the fsync. It
  // would see their expiry times before they are shifted back to the ring's clock.
  shifted->work.sync_listener = nullptr;
  return shifted;
}

void shift_item(Item& item, std::int64_t seconds) {
  item.expiry = shifted_expiry(item.expiry, seconds);
  shift_field_expiry(item.value, seconds);
}

}  // namespace

std::string with_shifted_expiry(std::string_view command, std::int64_t seconds) {
  return command.starts_with('*') ? shifted_redis_command(command, seconds)
                                  : shifted_memcached_command(command, seconds);
}

void inspect_in_ring_time(ServerStore& server, std::span<const std::string> keys, Detail detail,
                          Store::Done<Inspection> done) {
  const std::int64_t seconds = server.clock_shift().seconds();
  if (seconds == 0) [[likely]] {
    server.inspect(keys, detail, std::move(done));
    return;
  }
  server.inspect(keys, detail, [seconds, finish = std::move(done)](Inspection&& found) mutable {
    for (KeyState& state : found.keys) {
      state.expiry = shifted_expiry(state.expiry, -seconds);
      if (KeyMetadata& fields = state.metadata; fields.earliest != 0) {
        fields.earliest = shifted_expiry(fields.earliest, -seconds);
        fields.latest = shifted_expiry(fields.latest, -seconds);
        fields.time_sum -= fields.count * static_cast<std::uint64_t>(seconds * kMillisPerSecond);
      }
    }
    finish(std::move(found));
  });
}

void write_in_ring_time(ServerStore& server, const Write& write, Store::Done<Written> done) {
  const std::int64_t seconds = server.clock_shift().seconds();
  if (seconds == 0) [[likely]] {
    server.write(write, std::move(done));
    return;
  }
  std::vector<std::string> commands;
  commands.reserve(write.commands.size());
  for (const std::string& command : write.commands) {
    commands.push_back(with_shifted_expiry(command, seconds));
  }
  std::vector<Expiry> set_expiry(write.set_expiry.begin(), write.set_expiry.end());
  for (Expiry& expiry : set_expiry) {
    expiry = shifted_expiry(expiry, seconds);
  }
  Write shifted = write;
  shifted.commands = commands;
  shifted.set_expiry = set_expiry;
  server.write(shifted, [seconds, finish = std::move(done)](Written&& written) mutable {
    for (Expiry& expiry : written.expiry) {
      expiry = shifted_expiry(expiry, -seconds);
    }
    finish(std::move(written));
  });
}

void load_in_ring_time(ServerStore& server, const std::string& key, const LoadOptions& load_options,
                       Store::Done<Loaded> done) {
  const std::int64_t seconds = server.clock_shift().seconds();
  if (seconds == 0) [[likely]] {
    server.load(key, load_options, std::move(done));
    return;
  }
  server.load(key, load_options, [seconds, finish = std::move(done)](Loaded&& loaded) mutable {
    shift_item(loaded.item, -seconds);
    finish(std::move(loaded));
  });
}

void install_in_ring_time(ServerStore& server, const std::string& key, const Item& item,
                          Store::Done<StoreOutcome> done) {
  const std::int64_t seconds = server.clock_shift().seconds();
  if (seconds == 0) [[likely]] {
    server.install(key, item, std::move(done));
    return;
  }
  Item shifted = item;
  shift_item(shifted, seconds);
  server.install(key, shifted, std::move(done));
}

void load_wave_in_ring_time(ServerStore& server, std::vector<std::string> keys,
                            const LoadOptions& load_options, WaveDone<Loaded> done) {
  if (const std::int64_t seconds = server.clock_shift().seconds(); seconds != 0) {
    done.on_key = [seconds, on_key = std::move(done.on_key)](std::size_t index,
                                                             Loaded&& loaded) mutable {
      shift_item(loaded.item, -seconds);
      on_key(index, std::move(loaded));
    };
  }
  server.load_wave(std::move(keys), load_options, std::move(done));
}

void install_wave_in_ring_time(ServerStore& server, std::vector<KeyedItem> items,
                               WaveDone<StoreOutcome> done) {
  if (const std::int64_t seconds = server.clock_shift().seconds(); seconds != 0) {
    for (KeyedItem& one : items) {
      shift_item(one.item, seconds);
    }
  }
  server.install_wave(std::move(items), std::move(done));
}

void stage_in_ring_time(ServerStore& server, const std::string& key, const Piece& piece,
                        Store::Done<StoreOutcome> done) {
  const std::int64_t seconds = server.clock_shift().seconds();
  if (seconds == 0) [[likely]] {
    server.stage(key, piece, std::move(done));
    return;
  }
  Piece shifted = piece;
  shift_field_expiry(shifted.value, seconds);
  server.stage(key, shifted, std::move(done));
}

void execute_in_ring_time(ServerStore& server, const LogWork& work, Store::Done<LogExecuted> done) {
  const std::int64_t seconds = server.clock_shift().seconds();
  if (seconds == 0) [[likely]] {
    server.execute(work, std::move(done));
    return;
  }
  std::unique_ptr<ShiftedWork> shifted = shifted_work<LogRequest>(work, seconds);
  const LogWork& own = shifted->work;
  server.execute(own, [seconds, kept = std::move(shifted),
                       finish = std::move(done)](LogExecuted&& executed) mutable {
    for (LogExecuted::Step& step : executed.steps) {
      step.effects = shifted_batch<Effect>(step.effects, -seconds);
    }
    finish(std::move(executed));
  });
}

void apply_in_ring_time(ServerStore& server, const LogWork& work, Store::Done<LogApplied> done) {
  const std::int64_t seconds = server.clock_shift().seconds();
  if (seconds == 0) [[likely]] {
    server.apply(work, std::move(done));
    return;
  }
  std::unique_ptr<ShiftedWork> shifted = shifted_work<Effect>(work, seconds);
  const LogWork& own = shifted->work;
  server.apply(own, [kept = std::move(shifted), finish = std::move(done)](
                        LogApplied&& applied) mutable { finish(std::move(applied)); });
}

}  // namespace kvferry::convergence
