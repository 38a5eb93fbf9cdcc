#include "server/cli/copy/value_writer.h"

#include <algorithm>
#include <utility>

#include "ring/stores/resp_text.h"

namespace kvferry::cli {
namespace {

/// A pipeline takes no further piece once it has reached one of these limits.
constexpr std::size_t kWriteBatchBytes = std::size_t{512} << 10;
constexpr std::size_t kWriteBatchCommands = 4096;

/// The first piece replaces the key.
void append_piece_write(std::string& out, const ValuePiece& piece, const SideTraits& traits) {
  using convergence::append_command;
  const bool expires = piece.expiry != convergence::kPersistent;
  if (piece.is_absent()) {
    append_command(out, {"UNLINK", piece.key});
    return;
  }
  if (piece.stream == nullptr && piece.encoding == convergence::Encoding::String) {
    if (piece.is_first && piece.is_last && expires && traits.is_redis_7) {
      const convergence::Decimal time(std::max<convergence::Expiry>(piece.expiry, 1));
      append_command(out, {"SET", piece.key, piece.bytes, "PXAT", time.text()});
      return;
    }
    append_command(out, {piece.is_first ? "SET" : "APPEND", piece.key, piece.bytes});
  } else {
    if (piece.is_first) {
      append_command(out, {"UNLINK", piece.key});
    }
    if (piece.stream != nullptr) {
      append_stream_build(out, piece.key, *piece.stream, piece.is_first, piece.is_last,
                          traits.is_redis_7);
    } else {
      convergence::append_value_build(out, piece.key,
                                      {.encoding = static_cast<std::uint8_t>(piece.encoding),
                                       .bytes = std::string(piece.bytes)});
    }
  }
  // The expiry comes last, because a key that expired between two pieces would begin again.
  if (piece.is_last && expires) {
    convergence::append_expiry_change(out, piece.key, piece.expiry);
  }
}

}  // namespace

void ValueWriter::write(const ValuePiece& piece) {
  commands_.clear();
  append_piece_write(commands_, piece, side_.traits());
  open_.add_encoded(piece.key, commands_);
  if (open_.bytes() >= kWriteBatchBytes || open_.size() >= kWriteBatchCommands) {
    flush();
  }
}

void ValueWriter::flush() {
  if (open_.size() != 0) {
    await_sent();
    sent_ = std::exchange(open_, {});
    side_.start(sent_);
  }
}

void ValueWriter::drain() {
  flush();
  await_sent();
}

void ValueWriter::await_sent() {
  side_.finish(sent_);
  for (std::size_t i = 0; i < sent_.size() && side_.is_sound(); ++i) {
    const std::string& reply = sent_.answer(i).reply;
    if (reply.empty() || convergence::is_redis_error(reply)) {
      side_.reject_key(sent_.key(i), reply);
    }
  }
  if (sent_.size() != 0) {
    last_write_ = std::chrono::steady_clock::now();
  }
  sent_ = {};
}

}  // namespace kvferry::cli
