#include "server/cli/copy/large_value_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "ring/stores/resp_text.h"
#include "server/cli/copy/value_reads.h"

namespace kvferry::cli {
namespace {

/// A reply that is too large divides the number of elements by this. One that would fit this many
/// times doubles it.
constexpr std::size_t kPieceShrinkFactor = 8;
/// No range can begin behind this id.
constexpr std::string_view kHighestStreamId = "18446744073709551615-18446744073709551615";

}  // namespace

bool is_replaced_key(std::string_view reply) noexcept {
  return reply.starts_with("-WRONGTYPE") || reply.starts_with("-NOGROUP") ||
         reply.starts_with("-ERR no such key");
}

bool LargeValueReader::read_value() {
  using convergence::Encoding;
  const Encoding encoding = piece_.encoding;
  const bool is_string = encoding == Encoding::String;
  const bool reads_times = encoding == Encoding::Hash && side_.has_field_expiry();
  if (is_string || encoding == Encoding::Dump) {
    count_ = 1;  // Neither has elements, so no reply is too large.
  }
  const auto count = [&] { return is_string ? kValuePieceBytes : count_; };
  for (ValuePosition position;;) {
    const std::string reply = fetch([&](std::string& command) {
      append_slice_read(command, piece_.key, encoding, position, count());
    });
    const std::optional<ValueSlice> slice = read_slice(reply, encoding, position, count());
    if (!slice) {
      return give_up(reply);
    }
    piece_.encoding = reads_times ? Encoding::ExpiringHash : encoding;
    piece_.bytes = slice->bytes;
    std::string fields;
    if (reads_times && !add_field_expiry(fields)) {
      return false;
    }
    if (!piece_.is_first || !has_no_elements(encoding, piece_.bytes)) {
      emit(!slice->next);
    } else if (!slice->next && reads_times) {
      piece_.expiry = convergence::kAbsent;  // All fields of the hash have expired.
      emit(true);
    } else if (!slice->next) {
      return false;
    }
    if (!slice->next) {
      return true;
    }
    position = *slice->next;
  }
}

bool LargeValueReader::add_field_expiry(std::string& fields) {
  if (has_no_elements(piece_.encoding, piece_.bytes)) {
    return true;
  }
  std::string command;
  append_field_expiry_read(command, piece_.key, piece_.bytes);
  const std::string times = run(command, kRedisReplyBytesMax).value_or("");
  std::optional<ExpiringFields> joined = join_field_expiry(piece_.bytes, times);
  if (!joined) {
    return give_up(times);
  }
  fields = std::move(joined->bytes);
  piece_.bytes = fields;
  return true;
}

bool LargeValueReader::read_stream() {
  std::string command;
  convergence::append_command(command, {"XINFO", "STREAM", piece_.key, "FULL", "COUNT", "1"});
  const std::string reply = run(command, kRedisReplyBytesMax).value_or("");
  StreamPart state;
  if (!read_stream_info(reply, state)) {
    return give_up(reply);
  }
  state.entries.clear();
  for (StreamGroup& group : state.groups) {
    group.pending.clear();
  }
  piece_.stream = &state;
  emit(false);
  const bool has_pending = std::ranges::all_of(state.groups, [&](const StreamGroup& group) {
    return group.pending_count == 0 || read_pending(group.name);
  });
  if (!has_pending || !read_entries(state)) {
    return false;
  }
  piece_.stream = &state;
  emit(true);
  return true;
}

bool LargeValueReader::read_pending(std::string_view group) {
  StreamPart part{.groups = {{.name = group}}};
  std::vector<PendingEntry>& pending = part.groups.front().pending;
  for (std::string start = "-";;) {
    const std::string reply = fetch([&](std::string& command) {
      convergence::append_command(command, {"XPENDING", piece_.key, group, start, "+",
                                            convergence::Decimal(count_).text()});
    });
    if (!read_pending_entries(reply, pending)) {
      return give_up(reply);
    }
    piece_.stream = &part;
    emit(false);
    if (pending.size() < count_ || pending.back().id == kHighestStreamId) {
      return true;
    }
    start = "(" + std::string(pending.back().id);
  }
}

/// Entries behind the state's last id are left out, because the state could not describe them.
bool LargeValueReader::read_entries(StreamPart& state) {
  StreamPart part;
  std::int64_t entries = 0;
  for (std::string start = "-";;) {
    const std::string reply = fetch([&](std::string& command) {
      convergence::append_command(command, {"XRANGE", piece_.key, start, state.last_id, "COUNT",
                                            convergence::Decimal(count_).text()});
    });
    if (!read_stream_entries(reply, part.entries)) {
      return give_up(reply);
    }
    piece_.stream = &part;
    emit(false);
    entries += std::ssize(part.entries);
    if (part.entries.size() < count_ || part.entries.back().id == state.last_id) {
      return entries <= state.entries_added;  // Otherwise this is another stream by now.
    }
    start = "(" + std::string(part.entries.back().id);
  }
}

std::string LargeValueReader::fetch(const Compose& compose) {
  if (last_reply_bytes_ != 0 && last_reply_bytes_ < kValuePieceBytes / kPieceShrinkFactor) {
    count_ = std::min(2 * count_, kElementsMax);
  }
  for (;; count_ = std::max<std::size_t>(count_ / kPieceShrinkFactor, 1)) {
    std::string command;
    compose(command);
    std::optional<std::string> reply =
        run(command, count_ == 1 ? kRedisReplyBytesMax : kValuePieceBytes);
    if (reply || count_ == 1) {
      last_reply_bytes_ = reply ? reply->size() : 0;
      return std::move(reply).value_or("");
    }
  }
}

std::optional<std::string> LargeValueReader::run(std::string_view command, std::size_t bytes_max) {
  CommandBatch batch;
  batch.add_encoded(piece_.key, command);
  side_.exchange(batch, bytes_max);
  CommandBatch::Answer& answer = batch.answer(0);
  return answer.is_skipped ? std::nullopt : std::optional(std::move(answer.reply));
}

bool LargeValueReader::give_up(std::string_view reply) {
  if (!is_replaced_key(reply)) {
    side_.reject_key(piece_.key, reply);
  }
  return false;
}

void LargeValueReader::emit(bool is_last) {
  piece_.is_last = is_last;
  sink_(piece_);
  piece_.is_first = false;
  piece_.stream = nullptr;
}

}  // namespace kvferry::cli
