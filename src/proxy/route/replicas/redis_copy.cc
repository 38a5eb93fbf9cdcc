#include "proxy/route/replicas/redis_copy.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/redis_commands/stream_options.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/words.h"
#include "core/request/each_request.h"
#include "proxy/route/replicas/recorded_script.h"

namespace kvferry::route {
namespace {

using redis::Id;
using Texts = std::vector<std::string_view>;

/// Returns the elements of an array, a set or a map, and none for any other reply.
Texts elements_of(std::string_view reply) {
  Texts elements;
  resp::ReplyCursor cursor(reply);
  std::int64_t count = 0;
  cursor.array(count);
  for (std::string_view element; count > 0 && cursor.value(element); --count) {
    elements.push_back(element);
  }
  return elements;
}

/// Appends the first string of each element of `reply`, or `reply` itself if it is a string.
void append_first_texts(std::string_view reply, Texts& texts) {
  for (const std::string_view each : reply.starts_with('$') ? Texts{reply} : elements_of(reply)) {
    if (const std::optional<std::string_view> text = resp::first_text_in(each)) {
      texts.push_back(*text);
    }
  }
}

/// Returns the count with which LREM removes one element at the end that `side` names.
std::string_view count_at(std::string_view side) {
  return resp::is_word(side, "left") ? "1" : "-1";
}

}  // namespace

std::string_view find_effect_obstacle(const redis::Request& request) {
  if (request.command.id == Id::Xadd &&
      !redis::stream_options_of(request.args).idempotence.empty()) {
    return "the other children could not detect the duplicates; remove IDMP or IDMPAUTO";
  }
  if (request.command.id == Id::Xreadgroup && redis::group_read_of(request.args).claims) {
    return "each child has its own idle times; use XAUTOCLAIM instead of the option CLAIM";
  }
  return {};
}

void RedisCopy::add(const request::RedisCommandOrBlock& ask) {
  request::for_each_request(ask, [this](const redis::Request& request) {
    add(request.command, request.args);
    return true;
  });
}

void RedisCopy::add(const redis::Command& command, Words words) {
  const auto is_covered = [&](const redis::KeyPlace& key) {
    return share_.covers(words[key.index]);
  };
  redis::find_keys(command, words, keys_);
  if (command.id == Id::Publish ? share_.covers(words[1])
                                : std::ranges::all_of(keys_.all(), is_covered)) {
    writer_.add(command, words);
  } else {
    add_covered_part(command, words);
  }
}

void RedisCopy::append_written_keys(const redis::Command& command, Words words, Texts& out) {
  redis::find_keys(command, words, keys_);
  for (const redis::KeyPlace& key : keys_.all()) {
    if (redis::may_change_data(command) && (key.access & redis::kAccessRo) == 0 &&
        share_.covers(words[key.index])) {
      out.push_back(words[key.index]);
    }
  }
}

/// The mirror cannot compute a result from keys that it lacks, so it deletes the key that would
/// receive that result.
void RedisCopy::add_covered_part(const redis::Command& command, Words words) {
  const auto step = static_cast<std::size_t>(command.key_step);
  Texts part = {words[0]};
  if (command.routing == redis::Routing::SplitKeys && step != 0) {
    for (std::size_t at = 1; (words.size() - 1) % step == 0 && at < words.size(); at += step) {
      const Words own = words.subspan(at, share_.covers(words[at]) ? step : 0);
      part.insert(part.end(), own.begin(), own.end());
    }
  } else {
    part = {"DEL"};
    append_written_keys(command, words, part);
  }
  if (part.size() > 1) {
    writer_.add(part);
  }
}

void RedisCopy::add_deletion(const request::RedisCommandOrBlock& ask) {
  Texts deletion = {"DEL"};
  request::for_each_request(ask, [&](const redis::Request& request) {
    append_written_keys(request.command, request.args, deletion);
    return true;
  });
  if (deletion.size() > 1) {
    writer_.add(deletion);
    is_deletion_ = true;
  }
}

bool RedisCopy::move_to(request::RouteCommand& out, const request::RedisCommandOrBlock& ask) {
  if (writer_.is_empty()) {
    return false;
  }
  writer_.move_to(out, ask.session(), !std::exchange(is_deletion_, false) && ask.is_block());
  return true;
}

void RedisCopy::add_effect(const request::RedisCommandOrBlock& ask, std::string_view reply) {
  if (ask.request != nullptr) {
    add_effect(ask.command(), ask.request->args, reply);
    return;
  }
  const Texts replies = elements_of(reply);
  if (replies.size() != ask.block->commands.size()) {
    return;  // The transaction has not run.
  }
  auto next = replies.begin();
  redis::for_each_request(*ask.block, [&](const redis::Request& request) {
    add_effect(request.command, request.args, *next++);
    return true;
  });
}

void RedisCopy::add_effect(const redis::Command& command, Words words, std::string_view reply) {
  // A script keeps the writes that precede its error.
  if (reply.starts_with('-') && command.key_rule != redis::KeyRule::Script) {
    return;
  }
  Texts effect;
  switch (command.id) {
    case Id::Spop:
      effect = {"SREM", words[1]};
      append_first_texts(reply, effect);
      if (effect.size() > 2) {
        add(effect);
      }
      return;
    case Id::Xadd:
      if (const std::optional<std::string_view> id = resp::bulk_of(reply)) {
        effect.assign(words.begin(), words.end());
        effect[std::min(redis::stream_options_of(words).end, words.size() - 1)] = *id;
        add(effect);
      }
      return;
    case Id::Xreadgroup:
      return add_group_read(words, reply);
    case Id::Xclaim:
    case Id::Xautoclaim:
      return add_claim(command, words, reply);
    case Id::Blpop:
    case Id::Brpop:
    case Id::Blmpop:
      return add_list_pop(command, words, reply);
    case Id::Bzpopmin:
    case Id::Bzpopmax:
    case Id::Bzmpop:
      return add_sorted_pop(reply);
    case Id::Blmove:
    case Id::Brpoplpush:
      return add_move(command, words, reply);
    default:
      break;
  }
  if (command.id == Id::Eval && has_recorder(words[1])) {
    add_script_calls(reply);
  } else if (request::may_write(command)) {
    add(command, words);
  }
}

void RedisCopy::add_script_calls(std::string_view reply) {
  for (const Recording::Call& call : read_recording(reply).value_or(Recording()).calls) {
    const redis::Command& command = *redis::resolve(call.words).command;
    const bool has_effect =
        command.is_write() || command.has(redis::Trait::Publishes) || command.id == Id::Select;
    if (has_effect &&
        redis::has_good_count(command, static_cast<std::uint32_t>(call.words.size()))) {
      add_effect(command, call.words, call.reply);
    }
  }
}

/// The elements are removed by value, so a child that lacks one of them loses no other.
void RedisCopy::add_list_pop(const redis::Command& command, Words words, std::string_view reply) {
  const Texts parts = elements_of(reply);
  if (parts.size() != 2) {
    return;
  }
  std::string_view side = command.id == Id::Blpop ? "left" : "right";
  if (command.id == Id::Blmpop) {
    side = words[words.size() - (resp::is_among(words.back(), {"left", "right"}) ? 1 : 3)];
  }
  Texts popped;
  append_first_texts(parts[1], popped);
  for (const std::string_view element : popped) {
    add({"LREM", resp::first_text_in(parts[0]).value_or(""), count_at(side), element});
  }
}

/// Each member gets its own command, whose reply tells whether a child had it.
void RedisCopy::add_sorted_pop(std::string_view reply) {
  if (const Texts parts = elements_of(reply); parts.size() >= 2) {
    Texts popped;
    append_first_texts(parts[1], popped);
    for (const std::string_view member : popped) {
      add({"ZREM", resp::first_text_in(parts[0]).value_or(""), member});
    }
  }
}

void RedisCopy::add_move(const redis::Command& command, Words words, std::string_view reply) {
  if (const std::optional<std::string_view> element = resp::bulk_of(reply)) {
    const bool has_sides = command.id == Id::Blmove;
    add({"LREM", words[1], count_at(has_sides ? words[3] : "right"), *element});
    add({has_sides && resp::is_word(words[4], "right") ? "RPUSH" : "LPUSH", words[2], *element});
  }
}

/// Each stream is read again without blocking, and for no more entries than the first child gave.
void RedisCopy::add_group_read(Words words, std::string_view reply) {
  const redis::GroupRead read = redis::group_read_of(words);
  resp::ReplyCursor streams(reply);
  std::int64_t count = 0;
  streams.array(count);
  std::string_view key;
  std::string_view entries;
  // The streams are in the order of the request. RESP3 has no array around each one.
  for (std::size_t at = 0; (streams.type() != '*' || streams.array(count)) && streams.text(key) &&
                           streams.value(entries);
       ++at) {
    while (at < read.keys.size() && read.keys[at] != key) {
      ++at;
    }
    const std::string delivered = std::to_string(elements_of(entries).size());
    if (at < read.keys.size() && delivered != "0") {
      if (read.ids[at] == ">") {
        add_entries(key, entries);
      }
      Texts effect = {"XREADGROUP", "GROUP", read.group, read.consumer, "COUNT", delivered};
      effect.resize(effect.size() + (read.is_acknowledged ? 0 : 1), "NOACK");
      effect.insert(effect.end(), {"STREAMS", key, read.ids[at]});
      add(effect);
    }
  }
}

/// The effect of an XADD can arrive after that of the read which it has woken, so the read brings
/// its entries along. A child refuses an entry that it has already.
void RedisCopy::add_entries(std::string_view key, std::string_view entries) {
  for (const std::string_view entry : elements_of(entries)) {
    Texts effect = {"XADD", key, "NOMKSTREAM", resp::first_text_in(entry).value_or("")};
    if (const Texts parts = elements_of(entry); parts.size() == 2) {
      append_first_texts(parts[1], effect);
      add(effect);
    }
  }
}

/// The other children claim the entries in the reply, whatever their own idle times are. A claim
/// also drops the pending entries that have been deleted.
void RedisCopy::add_claim(const redis::Command& command, Words words, std::string_view reply) {
  Texts effect = {"XCLAIM", words[1], words[2], words[3], "0"};
  Words options;
  if (command.id == Id::Xclaim) {
    append_first_texts(reply, effect);
    options = words.subspan(redis::claim_options_at(words));
  } else {
    for (const std::string_view part : elements_of(reply)) {
      append_first_texts(part.starts_with('*') ? part : std::string_view(), effect);
    }
    const std::size_t at = resp::index_among(words, redis::kClaimIdsAt, {"justid"});
    options = words.subspan(at, at < words.size() ? 1 : 0);
  }
  if (effect.size() > redis::kClaimIdsAt) {
    effect.insert(effect.end(), options.begin(), options.end());
    add(effect);
  }
  if (command.id == Id::Xclaim) {
    effect.assign(words.begin(), words.end());
    effect[redis::kClaimIdsAt - 1] = redis::kEndlessIdleTime;
    add(effect);
  }
}

}  // namespace kvferry::route
