#include "server/cli/copy/value_reader.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <optional>
#include <utility>

#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/resp_text.h"
#include "server/cli/backup/transfer_text.h"
#include "server/cli/copy/large_value_reader.h"
#include "server/cli/copy/value_reads.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kReadWidthMax = 1024;
/// Whole values have no bound on their size, so the server must buffer fewer of them.
constexpr std::size_t kWholeReadWidthMax = 100;
/// The replies of one pipeline may take this much memory.
constexpr std::size_t kReadRoundBytesMax = std::size_t{4} << 20;
/// A value below these limits is small.
constexpr std::size_t kSmallStringBytes = std::size_t{64} << 10;
constexpr std::size_t kSmallValueElements = 256;
/// A key that keeps being replaced fails the side after this many reads.
constexpr unsigned kReadAttemptsMax = 8;

std::size_t small_count_of(convergence::Encoding encoding) {
  return encoding == convergence::Encoding::String ? kSmallStringBytes : kSmallValueElements;
}

bool is_whole_value(convergence::Encoding encoding, std::string_view reply) {
  const bool is_bulk =
      encoding == convergence::Encoding::String || encoding == convergence::Encoding::Dump;
  return reply.starts_with(is_bulk ? '$' : '*');
}

convergence::Expiry expiry_after(std::int64_t ttl_ms) {
  const std::int64_t now =
      std::chrono::floor<base::Millis>(std::chrono::system_clock::now().time_since_epoch()).count();
  return ttl_ms < 0 ? ttl_ms : now + std::min(ttl_ms, INT64_MAX - now);
}

}  // namespace

void ValueReader::read(std::span<const std::string> keys, const PieceSink& sink) {
  std::vector<std::size_t> unread(keys.size());
  std::iota(unread.begin(), unread.end(), 0);
  for (unsigned attempt = 0; attempt < kReadAttemptsMax && !unread.empty(); ++attempt) {
    std::vector<std::size_t> replaced;
    for (std::span<const std::size_t> rest = unread; !rest.empty() && side_.is_sound();) {
      std::vector<Reading> readings(std::min(width_, rest.size()));
      for (std::size_t i = 0; i < readings.size(); ++i) {
        readings[i].piece = {.index = rest[i], .key = keys[rest[i]]};
      }
      rest = rest.subspan(readings.size());
      read_round(readings, sink, replaced);
    }
    unread = std::move(replaced);
  }
  if (!unread.empty()) {
    side_.fail(SideFailure::Temporary,
               key_text(side_.database(), keys[unread.front()]) + " keeps changing its type");
  }
}

void ValueReader::read_round(std::span<Reading> readings, const PieceSink& sink,
                             std::vector<std::size_t>& replaced) {
  CommandBatch contents;  // The pieces point into its replies.
  read_types(readings);
  read_contents(readings, contents, kReadRoundBytesMax);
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
  if (form_ == ValueForm::Pieces) {
    LargeValueReader reader(side_, reading.piece, sink);
    return reading.is_stream ? reader.read_stream() : reader.read_value();
  }
  Reading alone{.piece = reading.piece};
  CommandBatch content;
  read_contents({&alone, 1}, content, kRedisReplyBytesMax);
  read_field_expiry({&alone, 1});
  if (alone.state == Reading::State::Large) {
    side_.reject_key(alone.piece.key, "");
  }
  if (alone.state != Reading::State::Whole || !side_.is_sound()) {
    return false;
  }
  sink(alone.piece);
  return true;
}

void ValueReader::read_types(std::span<Reading> readings) {
  CommandBatch batch;
  for (const Reading& reading : readings) {
    batch.add(reading.piece.key, {"TYPE", reading.piece.key});
  }
  side_.exchange(batch);
  for (std::size_t i = 0; i < readings.size(); ++i) {
    Reading& reading = readings[i];
    std::string_view type;
    if (!resp::ReplyCursor(batch.answer(i).reply).text(type)) {
      side_.reject_key(reading.piece.key, batch.answer(i).reply);
    }
    reading.state = type == "none" ? Reading::State::Whole : Reading::State::Typed;
    reading.piece.encoding = convergence::encoding_of_type(type);
    reading.is_stream = type == "stream" && form_ == ValueForm::Pieces;
  }
}

/// The expiry time is read behind the content, where it also shows whether the key still existed.
void ValueReader::read_contents(std::span<Reading> readings, CommandBatch& batch,
                                std::size_t bytes_max) {
  using convergence::append_command;
  std::vector<Reading*> asked;
  std::string commands;
  for (Reading& reading : readings) {
    if (reading.state != Reading::State::Typed) {
      continue;
    }
    const ValuePiece& piece = reading.piece;
    commands.clear();
    if (reading.is_stream) {
      append_command(commands, {"XINFO", "STREAM", piece.key, "FULL", "COUNT",
                                convergence::Decimal(kSmallValueElements).text()});
    } else if (form_ == ValueForm::Pieces) {
      append_slice_read(commands, piece.key, piece.encoding, {}, small_count_of(piece.encoding));
    } else if (piece.encoding == convergence::Encoding::String) {
      append_command(commands, {"GET", piece.key});
    } else {
      convergence::append_value_read(commands, piece.key, piece.encoding);
    }
    append_command(commands, {side_.has_expiry_times() ? "PEXPIRETIME" : "PTTL", piece.key});
    batch.add_encoded(piece.key, commands);
    asked.push_back(&reading);
  }
  const std::size_t bytes = side_.exchange(batch, bytes_max);
  bool has_skipped = false;
  for (std::size_t i = 0; i < asked.size() && side_.is_sound(); ++i) {
    has_skipped |= batch.answer(2 * i).is_skipped;
    take_content(*asked[i], batch.answer(2 * i), batch.answer((2 * i) + 1).reply);
  }
  if (has_skipped || bytes > kReadRoundBytesMax / 2) {
    width_ = std::max<std::size_t>(readings.size() / 2, 1);
  } else if (readings.size() == width_ && bytes < kReadRoundBytesMax / 4) {
    width_ = std::min(2 * width_, form_ == ValueForm::Whole ? kWholeReadWidthMax : kReadWidthMax);
  }
}

void ValueReader::take_content(Reading& reading, const CommandBatch::Answer& content,
                               std::string_view expiry) {
  using State = Reading::State;
  ValuePiece& piece = reading.piece;
  const std::optional<std::int64_t> time = resp::integer_of(expiry);
  if (!time) {
    side_.reject_key(piece.key, expiry);
    return;
  }
  piece.expiry = side_.has_expiry_times() ? *time : expiry_after(*time);
  if (piece.is_absent()) {
    reading.state = State::Whole;
  } else if (content.is_skipped) {
    reading.state = State::Large;
  } else if (is_replaced_key(content.reply) || content.reply == convergence::kNullBulk) {
    reading.state = State::Replaced;
  } else if (form_ == ValueForm::Whole && is_whole_value(piece.encoding, content.reply)) {
    take_bytes(reading, resp::bulk_of(content.reply).value_or(content.reply));
  } else if (reading.is_stream && read_stream_info(content.reply, reading.stream)) {
    reading.state = reading.stream.is_whole() ? State::Whole : State::Large;
    piece.stream = &reading.stream;
  } else if (const auto slice =
                 read_slice(content.reply, piece.encoding, {}, small_count_of(piece.encoding));
             !slice || reading.is_stream || form_ == ValueForm::Whole) {
    side_.reject_key(piece.key, content.reply);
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
  if (piece.encoding == convergence::Encoding::Hash && side_.has_field_expiry()) {
    piece.expiry = convergence::kAbsent;
  } else {
    reading.state = Reading::State::Replaced;
  }
}

void ValueReader::read_field_expiry(std::span<Reading> readings) {
  using convergence::Encoding;
  if (!side_.has_field_expiry()) {
    return;
  }
  CommandBatch batch;
  std::vector<Reading*> asked;
  for (Reading& reading : readings) {
    const ValuePiece& piece = reading.piece;
    if (reading.state == Reading::State::Whole && !piece.is_absent() &&
        piece.encoding == Encoding::Hash) {
      std::string command;
      if (form_ == ValueForm::Whole) {
        convergence::append_value_read(command, piece.key, Encoding::Dump);
      } else {
        append_field_expiry_read(command, piece.key, piece.bytes);
      }
      batch.add_encoded(piece.key, command);
      asked.push_back(&reading);
    }
  }
  side_.exchange(batch);
  for (std::size_t i = 0; i < asked.size(); ++i) {
    if (form_ == ValueForm::Whole) {
      take_hash_dump(*asked[i], batch.answer(i).reply);
    } else {
      take_field_expiry(*asked[i], batch.answer(i).reply);
    }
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

/// Only DUMP returns the fields together with their expiry times.
void ValueReader::take_hash_dump(Reading& reading, std::string_view reply) {
  const std::string_view payload = resp::bulk_of(reply).value_or("");
  if (!reply.starts_with('$')) {
    side_.reject_key(reading.piece.key, reply);
  } else if (convergence::has_field_expiry(payload)) {
    reading.fields = payload;
    reading.piece.encoding = convergence::Encoding::Dump;
    reading.piece.bytes = reading.fields;
  }
}

}  // namespace kvferry::cli
