// LargeValueReader: reads one value piece by piece, so that neither the server nor this process has
// to hold all of it. Only a single element or a Dump can exceed kValuePieceBytes.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "server/cli/copy/side.h"
#include "server/cli/copy/value_piece.h"

namespace kvferry::cli {

/// Each piece of a string but its last has this size, on which the string's digest relies.
inline constexpr std::size_t kValuePieceBytes = std::size_t{4} << 20;

/// Whether `reply` says that a key is no longer what an earlier command has found.
bool is_replaced_key(std::string_view reply) noexcept;

class LargeValueReader {
 public:
  /// `first` gives the key, its expiry and its encoding. The references must outlive the reader.
  LargeValueReader(Side& side, const ValuePiece& first, const PieceSink& sink)
      : side_(side), piece_(first), sink_(sink) {}

  /// These return false if the key was replaced meanwhile, or if the side has failed.
  bool read_value();
  bool read_stream();

 private:
  static constexpr std::size_t kElementsMax = 2048;

  using Compose = std::function<void(std::string& command)>;

  /// Turns the piece's fields into an ExpiringHash, which `fields` then holds.
  bool add_field_expiry(std::string& fields);
  bool read_pending(std::string_view group);
  bool read_entries(StreamPart& state);
  /// Runs the command that `compose` makes for `count_`, and lowers that until the reply fits.
  std::string fetch(const Compose& compose);
  /// Returns nothing if the reply exceeds `bytes_max`.
  std::optional<std::string> run(std::string_view command, std::size_t bytes_max);
  /// Fails the side unless the key was replaced, and returns false.
  bool give_up(std::string_view reply);
  void emit(bool is_last);

  Side& side_;
  ValuePiece piece_;
  const PieceSink& sink_;
  std::size_t count_ = kElementsMax / 4;
  std::size_t last_reply_bytes_ = 0;
};

}  // namespace kvferry::cli
