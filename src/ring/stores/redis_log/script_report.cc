#include "ring/stores/redis_log/script_report.h"

#include <algorithm>
#include <array>
#include <set>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/reply_cursor.h"
#include "ring/model/key_name.h"
#include "ring/stores/channel.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {

// Each call counts as one key. A command may have thousands, so each packed value beyond those of
// an ordinary call counts as a key too.
std::size_t ScriptReport::estimate_keys(std::string_view reply) {
  if (!read(reply)) {
    return 0;
  }
  constexpr std::int64_t kOrdinaryCallValuesMax = 12;
  std::int64_t values = 0;
  while (log_.next().kind != Packed::Kind::Invalid) {
    ++values;
  }
  const std::int64_t calls = std::clamp<std::int64_t>(call_count_, 0, values);
  const std::int64_t further = std::max<std::int64_t>(values - (calls * kOrdinaryCallValuesMax), 0);
  return copied_.size() + static_cast<std::size_t>(calls + further);
}

bool ScriptReport::read(std::string_view reply) {
  constexpr std::int64_t kHeadElements = 3;
  constexpr std::int64_t kCallElements = 4;
  copied_.clear();
  if (!resp::split_array(reply, parts_) || parts_.empty()) {
    return false;
  }
  log_ = PackedReader(resp::bulk_of(parts_.front()).value_or(""));
  const Packed whole = log_.next();
  const auto pending = static_cast<PendingKeys>(log_.next().integer_or(0));
  const auto table_count = static_cast<std::size_t>(log_.next().integer_or(-1));
  take_messages();
  const bool has_head =
      whole.kind == Packed::Kind::Array && !log_.has_failed() && table_count < parts_.size();
  if (!has_head ||
      (pending == PendingKeys::ReplaceCalls && !read_pending(log_.next().text, copied_))) {
    return false;
  }
  call_count_ = (whole.number - kHeadElements) / kCallElements;
  tables_ = std::span(parts_).subspan(1, table_count);
  has_pending_keys_ = pending != PendingKeys::None;
  client_reply_ = parts_.size() > 1 + table_count ? parts_[1 + table_count] : kNullBulk;
  if (!with_messages_.empty()) {
    client_reply_ = with_messages_.append(client_reply_);
  }
  return true;
}

void ScriptReport::take_messages() {
  recycle(with_messages_);
  const Packed messages = log_.next();
  for (std::int64_t i = 0; messages.kind == Packed::Kind::Array && i < messages.number; ++i) {
    const std::size_t begin = with_messages_.size();
    take_command(with_messages_);
    with_messages_[begin] = '>';
  }
}

void ScriptReport::take_command(std::string& out) {
  const Packed words = log_.next();
  if (words.kind == Packed::Kind::Text) {
    append_command(out, {"UNLINK", words.text});
    return;
  }
  const std::int64_t count = words.kind == Packed::Kind::Array ? words.number : 0;
  append_array_header(out, static_cast<std::size_t>(count));
  for (std::int64_t i = 0; i < count; ++i) {
    const Packed word = log_.next();
    append_bulk(out, word.kind == Packed::Kind::Text ? word.text : Decimal(word.number).text());
  }
}

void ScriptReport::take_expiry() {
  const Packed before = log_.next();
  expiry_.clear();
  if (before.kind != Packed::Kind::Array) {
    expiry_ = {kPersistent, before.integer_or(kUncertainExpiry)};
  }
  for (std::int64_t i = 0; before.kind == Packed::Kind::Array && i < before.number; ++i) {
    expiry_.push_back(log_.next().integer_or(kUncertainExpiry));
  }
  expiry_.resize(words_.size(), kPersistent);
}

std::string_view ScriptReport::take_reply() {
  const Packed reply = log_.next();
  recycle(reply_);
  if (reply.kind == Packed::Kind::Array && !tables_.empty()) {
    return std::exchange(tables_, tables_.subspan(1)).front();
  }
  if (reply.kind == Packed::Kind::Text) {
    append_bulk(reply_, reply.text);
  } else if (reply.kind == Packed::Kind::Integer) {
    reply_.append(":").append(Decimal(reply.number).text()).append("\r\n");
  } else {
    reply_ = reply.kind == Packed::Kind::True ? "+OK\r\n" : kNullBulk;
  }
  return reply_;
}

/// After each write of a script, the node's Lua wrapper may run a read (`probe`), for example of a
/// hash field's expiry time. This function consumes the packed result of that read, and converts it
/// to the RESP reply that the server would have given to the command that append_probe() builds.
std::string_view ScriptReport::take_probe(RedisProbe probe) {
  constexpr std::int64_t kThousand = 1'000;
  const Packed first = log_.next();
  Packed found = first;
  for (std::int64_t i = 1; first.kind == Packed::Kind::Array && i <= first.number; ++i) {
    const Packed one = log_.next();
    found = i == static_cast<std::int64_t>(probe) ? one : found;
  }
  probe_.clear();
  if (probe == RedisProbe::None) {
    return {};
  }
  if (found.kind != Packed::Kind::Integer) {
    return "-ERR\r\n";
  }
  if (probe == RedisProbe::Clock) {
    append_command(probe_, {Decimal(found.number / kThousand).text(),
                            Decimal(found.number % kThousand * kThousand).text()});
    return probe_;
  }
  return probe_.append(probe == RedisProbe::FieldExpiry ? "*1\r\n:" : ":")
      .append(Decimal(found.number).text())
      .append("\r\n");
}

/// Fills `keys_` for a script's command whose keys the node cannot find itself. The node's Lua
/// wrapper has normally asked COMMAND GETKEYS, and has reported kNoKeyExpiry for each word that is
/// not a key, including the command's name. If the Redis user may not run COMMAND GETKEYS, only the
/// first argument and the script's declared keys count as keys.
void ScriptReport::add_guessed_keys(std::span<const EffectKey> declared) {
  const bool has_servers_keys = expiry_.front() == kNoKeyExpiry;
  std::set<std::string_view> names = {words_[1]};
  for (std::size_t i = 2; i < words_.size(); ++i) {
    if (has_servers_keys ? expiry_[i] != kNoKeyExpiry
                         : std::ranges::count(declared, words_[i], &EffectKey::name) != 0) {
      names.insert(words_[i]);
    }
  }
  for (const std::string_view name : names) {
    keys_.push_back({.name = name});
  }
}

void ScriptReport::derive(RedisEffects& effects, std::span<const EffectKey> declared,
                          std::int64_t unix_ms) {
  std::set<std::string_view> reported;
  for (const Record& record : copied_) {
    if (reported.insert(record.key).second) {
      effects.report_opaque(std::array{EffectKey{.name = plain_key_of(record.key)}});
    }
  }
  for (; call_count_ > 0; --call_count_) {
    recycle(command_);
    take_command(command_);
    const bool is_command = resp::split_words(command_, words_) && words_.size() >= 2;
    const redis::Command& command =
        is_command ? *redis::resolve(words_).command : redis::unknown_command();
    take_expiry();
    // The node's own table of Redis commands may treat an argument as a key although the server
    // does not. The script's Lua wrapper has then read no expiry time for that key, so mark the
    // time as unknown.
    if (command.id != redis::Id::Unknown) {
      std::ranges::replace(expiry_, kNoKeyExpiry, kUncertainExpiry);
    }
    const std::string_view reply = take_reply();
    const std::string_view probe = take_probe(probe_for(command, words_));
    if (!is_command || log_.has_failed()) {
      effects.report_opaque(declared);
      return;
    }
    keys_.clear();
    if (!command.is_write() && command.id != redis::Id::Unknown) {
      continue;
    }
    if (effects.add_keys(command, words_, expiry_, keys_)) {
      effects.derive({.command = &command,
                      .words = words_,
                      .bytes = command_,
                      .keys = keys_,
                      .reply = reply,
                      .probe = probe,
                      .unix_ms = unix_ms,
                      .is_from_script = true});
    } else if (command.id == redis::Id::Unknown || command.key_rule != redis::KeyRule::None) {
      add_guessed_keys(declared);
      effects.report_opaque(keys_);
    }
  }
}

}  // namespace kvferry::convergence
