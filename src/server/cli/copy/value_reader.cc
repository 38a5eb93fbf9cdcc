#include "server/cli/copy/value_reader.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <optional>
#include <utility>

#include "core/protocol/redis_commands/store_errors.h"
#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/resp_text.h"
#include "server/cli/backup/transfer_text.h"
#include "server/cli/copy/large_value_reader.h"
#include "server/cli/copy/value_reads.h"

namespace kvferry::cli {
namespace {

/// One pipeline asks for the sizes of this many keys.
constexpr std::size_t kReadWidthMax = 1024;
constexpr std::size_t kSmallValueBytes = std::size_t{256} << 10;
/// A collection counts with this size if its server reports none.
constexpr std::uint64_t kUnknownValueBytes = std::uint64_t{8} << 10;
/// A key that keeps being replaced fails the side after this many reads.
constexpr unsigned kReadAttemptsMax = 8;

std::size_t small_count_of(convergence::Encoding encoding) {
  return encoding == convergence::Encoding::String ? kSmallValueBytes : kSmallValueElements;
}

convergence::Expiry expiry_after(std::int64_t ttl_ms) {
  const std::int64_t now =
      std::chrono::floor<base::Millis>(std::chrono::system_clock::now().time_since_epoch()).count();
  return ttl_ms < 0 ? ttl_ms : now + std::min(ttl_ms, INT64_MAX - now);
}

/// memcached's clients mark serialized and compressed values with flags, which no Redis command
/// writes, so such items fail the source. Only database 0 of kvferry's stores can have them.
void refuse_client_flags(Side& side, std::span<const std::string> keys) {
  if (!side.is_source() || !side.is_kvferry() || side.database() != 0 || !side.is_sound()) {
    return;
  }
  CommandBatch batch;
  for (const std::string& key : keys) {
    batch.add(key, {"OBJECT", "ENCODING", key});
  }
  side.exchange(batch);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::string& reply = batch.answer(i).reply;
    if (reply.empty() || reply.starts_with('-')) {
      side.reject("OBJECT ENCODING, which finds the flags of memcached's clients", reply);
    } else if (resp::bulk_of(reply) == redis::kFlaggedEncoding) {
      side.fail(SideFailure::Permanent,
                key_text(0, keys[i]) +
                    " has a memcached client's flags, which this command would lose; move such "
                    "items with a warmup route");
    }
  }
}

/// No encoding carries the lifetimes of a set's members, so they fail the side.
void refuse_member_expiry(Side& side, const ValuePiece& piece) {
  if (!side.traits().has_member_expiry || piece.encoding != convergence::Encoding::Set ||
      piece.is_absent() || has_no_elements(piece.encoding, piece.bytes)) {
    return;
  }
  std::string command;
  append_member_expiry_read(command, piece.key, piece.bytes);
  CommandBatch batch;
  batch.add_encoded(piece.key, command);
  side.exchange(batch);
  if (side.is_sound() && has_expiring_member(batch.answer(0).reply)) {
    side.fail(SideFailure::Permanent,
              key_text(side.database(), piece.key) +
                  " has members with lifetimes, which kvferry cannot copy; remove those with "
                  "SPERSIST");
  }
}

}  // namespace

void ValueReader::read(std::span<const std::string> keys, const PieceSink& receiver) {
  const PieceSink sink = [&](const ValuePiece& piece) {
    refuse_member_expiry(side_, piece);
    if (side_.is_sound()) {
      receiver(piece);
    }
  };
  const auto read_in_rounds = [&](std::span<Reading> readings, std::vector<std::size_t>& replaced) {
    std::size_t first = 0;
    std::uint64_t bytes = 0;
    for (std::size_t i = 0; i < readings.size(); ++i) {
      bytes += readings[i].is_small ? readings[i].size.bytes.value_or(kUnknownValueBytes) : 0;
      if (bytes >= reply_goal_bytes(side_) || i + 1 == readings.size()) {
        read_round(readings.subspan(first, i + 1 - first), sink, replaced);
        first = i + 1;
        bytes = 0;
      }
    }
  };
  refuse_client_flags(side_, keys);
  std::vector<std::size_t> unread(keys.size());
  std::iota(unread.begin(), unread.end(), 0);
  for (unsigned attempt = 0; attempt < kReadAttemptsMax && !unread.empty(); ++attempt) {
    std::vector<std::size_t> replaced;
    for (std::span<const std::size_t> rest = unread; !rest.empty() && side_.is_sound();) {
      std::vector<Reading> readings =
          measure(keys, rest.first(std::min(kReadWidthMax, rest.size())));
      rest = rest.subspan(readings.size());
      read_in_rounds(readings, replaced);
    }
    unread = std::move(replaced);
  }
  if (!unread.empty()) {
    side_.fail(SideFailure::Temporary,
               key_text(side_.database(), keys[unread.front()]) + " keeps changing its type");
  }
}

std::vector<ValueReader::Reading> ValueReader::measure(std::span<const std::string> keys,
                                                       std::span<const std::size_t> indexes) {
  std::vector<std::string_view> names;
  for (const std::size_t index : indexes) {
    names.emplace_back(keys[index]);
  }
  const std::uint64_t small_max =
      std::min<std::uint64_t>(kSmallValueBytes, reply_goal_bytes(side_));
  std::vector<Reading> readings;
  for (KeySize& size : measure_keys(side_, names)) {
    const std::size_t index = indexes[readings.size()];
    Reading& reading = readings.emplace_back();
    reading.state = size.type == "none" ? Reading::State::Whole : Reading::State::Typed;
    reading.piece = {
        .index = index, .key = keys[index], .encoding = convergence::encoding_of_type(size.type)};
    reading.is_small = size.bytes.value_or(0) < small_max;
    reading.is_stream = size.type == "stream";
    reading.size = std::move(size);
  }
  return readings;
}

void ValueReader::read_round(std::span<Reading> readings, const PieceSink& sink,
                             std::vector<std::size_t>& replaced) {
  CommandBatch contents;  // The pieces point into its replies.
  read_contents(readings, contents);
  read_field_expiry(readings);
  for (Reading& reading : readings) {
    if (!side_.is_sound()) {
      return;
    }
    if (reading.state == Reading::State::Whole) {
      sink(reading.piece);
    } else if (reading.state != Reading::State::Large || !read_large(reading, sink)) {
      replaced.push_back(reading.piece.index);
    }
  }
}

bool ValueReader::read_large(Reading& reading, const PieceSink& sink) {
  LargeValueReader reader(side_, reading.piece, reading.size, sink);
  return reading.is_stream ? reader.read_stream() : reader.read_value();
}

/// The expiry time is read behind the content, where it also shows whether the key still existed.
void ValueReader::read_contents(std::span<Reading> readings, CommandBatch& batch) {
  std::vector<Reading*> asked;
  std::string commands;
  for (Reading& reading : readings) {
    if (reading.state != Reading::State::Typed) {
      continue;
    }
    const std::string_view key = reading.piece.key;
    commands.clear();
    if (reading.is_small) {
      append_content_read(commands, reading);
    }
    convergence::append_command(commands,
                                {side_.traits().is_redis_7 ? "PEXPIRETIME" : "PTTL", key});
    batch.add_encoded(key, commands);
    asked.push_back(&reading);
  }
  side_.exchange(batch);
  for (std::size_t i = 0, next = 0; i < asked.size() && side_.is_sound(); ++i) {
    const std::string_view content =
        asked[i]->is_small ? std::string_view(batch.answer(next++).reply) : "";
    take_content(*asked[i], content, batch.answer(next++).reply);
  }
}

void ValueReader::append_content_read(std::string& out, const Reading& reading) {
  const ValuePiece& piece = reading.piece;
  if (reading.is_stream) {
    convergence::append_command(out, {"XINFO", "STREAM", piece.key, "FULL", "COUNT",
                                      convergence::Decimal(kSmallValueElements).text()});
  } else {
    append_slice_read(out, piece.key, piece.encoding, {}, small_count_of(piece.encoding));
  }
}

void ValueReader::take_content(Reading& reading, std::string_view content,
                               std::string_view expiry) {
  using State = Reading::State;
  ValuePiece& piece = reading.piece;
  const std::optional<std::int64_t> time = resp::integer_of(expiry);
  if (!time) {
    side_.reject_key(piece.key, expiry);
    return;
  }
  piece.expiry = side_.traits().is_redis_7 ? *time : expiry_after(*time);
  if (piece.is_absent()) {
    reading.state = State::Whole;
  } else if (!reading.is_small) {
    reading.state = State::Large;
  } else if (is_replaced_key(content) || content == convergence::kNullBulk) {
    reading.state = State::Replaced;
  } else if (reading.is_stream && read_stream_info(content, reading.stream)) {
    reading.state = reading.stream.is_whole() ? State::Whole : State::Large;
    piece.stream = &reading.stream;
  } else if (const auto slice =
                 read_slice(content, piece.encoding, {}, small_count_of(piece.encoding));
             !slice || reading.is_stream) {
    side_.reject_key(piece.key, content);
  } else if (slice->next) {
    reading.state = State::Large;
  } else {
    take_bytes(reading, slice->bytes);
  }
}

/// A collection without elements has been replaced. Only a hash whose fields have all expired stays
/// that way until the server removes it, so it counts as absent.
void ValueReader::take_bytes(Reading& reading, std::string_view bytes) const {
  ValuePiece& piece = reading.piece;
  reading.state = Reading::State::Whole;
  piece.bytes = bytes;
  if (!has_no_elements(piece.encoding, bytes)) {
    return;
  }
  if (piece.encoding == convergence::Encoding::Hash && side_.traits().has_field_expiry) {
    piece.expiry = convergence::kAbsent;
  } else {
    reading.state = Reading::State::Replaced;
  }
}

void ValueReader::read_field_expiry(std::span<Reading> readings) {
  using convergence::Encoding;
  if (!side_.traits().has_field_expiry) {
    return;
  }
  CommandBatch batch;
  std::vector<Reading*> asked;
  for (Reading& reading : readings) {
    const ValuePiece& piece = reading.piece;
    if (reading.state == Reading::State::Whole && !piece.is_absent() &&
        piece.encoding == Encoding::Hash) {
      std::string command;
      append_field_expiry_read(command, piece.key, piece.bytes);
      batch.add_encoded(piece.key, command);
      asked.push_back(&reading);
    }
  }
  side_.exchange(batch);
  for (std::size_t i = 0; i < asked.size(); ++i) {
    take_field_expiry(*asked[i], batch.answer(i).reply);
  }
}

void ValueReader::take_field_expiry(Reading& reading, std::string_view reply) {
  std::optional<ExpiringFields> fields = join_field_expiry(reading.piece.bytes, reply);
  if (is_replaced_key(reply)) {
    reading.state = Reading::State::Replaced;
  } else if (!fields) {
    side_.reject_key(reading.piece.key, reply);
  } else if (has_no_elements(convergence::Encoding::ExpiringHash, fields->bytes)) {
    reading.piece.expiry = convergence::kAbsent;
  } else if (!fields->is_plain) {
    reading.fields = std::move(fields->bytes);
    reading.piece.encoding = convergence::Encoding::ExpiringHash;
    reading.piece.bytes = reading.fields;
  }
}

}  // namespace kvferry::cli
