#include "server/cli/backup/value_pieces.h"

#include "ring/model/codec.h"
#include "ring/stores/values.h"

namespace kvferry::cli {

std::vector<std::string> pieces_of(const convergence::BackupKey& key) {
  if (is_piece(key) || !is_large_value(key)) {
    return {convergence::encode(key)};
  }
  std::vector<std::string> pieces =
      convergence::split_value(static_cast<convergence::Encoding>(key.encoding), key.value);
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    convergence::BackupKey piece = key;
    piece.encoding =
        static_cast<std::uint8_t>(key.encoding | (i == 0 ? 0U : convergence::kContinuesValue) |
                                  (i + 1 == pieces.size() ? 0U : convergence::kValueGoesOn));
    piece.value = pieces[i];
    pieces[i] = convergence::encode(piece);
  }
  return pieces;
}

const OpenValues::Value* OpenValues::add(const convergence::BackupKey& piece, bool keeps) {
  const std::pair name(piece.database, std::string(piece.key));
  const bool is_first = (piece.encoding & convergence::kContinuesValue) == 0;
  if (!is_first && !values_.contains(name)) {
    return nullptr;
  }
  Value& value = values_[name];
  if (is_first) {
    value = {.number = ++count_};
  } else {
    ++value.index;
  }
  value.bytes += piece.value.size();
  if (keeps) {
    value.pieces.emplace_back(piece.value);
  }
  if (!ends_value(piece)) {
    return &value;
  }
  ended_ = std::move(values_.extract(name).mapped());
  return &ended_;
}

std::string OpenValues::joined(const convergence::BackupKey& last) const {
  convergence::BackupKey whole = last;
  whole.encoding = static_cast<std::uint8_t>(last.encoding & ~unsigned{convergence::kPieceMarks});
  const std::string bytes =
      convergence::join_pieces(static_cast<convergence::Encoding>(whole.encoding), ended_.pieces);
  whole.value = bytes;
  return convergence::encode(whole);
}

}  // namespace kvferry::cli
