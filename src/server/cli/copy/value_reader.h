// ValueReader: reads the values and expiry times of keys, in a form that depends neither on the
// server's version nor on its encodings. It sends no write.
//
// Small values are read together, in one pipeline for the types and one for the content. With
// ValueForm::Pieces every read asks for a bounded part, and a value that does not end there goes to
// the LargeValueReader.
//
// Errors:  After the side has failed, the sink receives nothing more. A failed read therefore never
//          looks like an absent key.
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "server/cli/copy/side.h"
#include "server/cli/copy/value_piece.h"

namespace kvferry::cli {

enum class ValueForm : std::uint8_t {
  /// Memory is bounded, but a write between two pieces tears the value. The caller must notice
  /// that.
  Pieces,
  /// One command reads each value atomically. A stream and a hash with expiring fields are a Dump.
  Whole,
};

class ValueReader {
 public:
  explicit ValueReader(Side& side, ValueForm form = ValueForm::Pieces) : side_(side), form_(form) {}

  /// Passes each key of the selected database to `sink`, in any order, also if it is absent.
  void read(std::span<const std::string> keys, const PieceSink& sink);

 private:
  static constexpr std::size_t kWidthMin = 16;

  struct Reading {
    enum class State : std::uint8_t {
      Typed,     // The type is known.
      Whole,     // `piece` has the value, or says that the key is absent.
      Large,     // Only the expiry time is known.
      Replaced,  // The key has changed between two commands.
    };

    State state = State::Typed;
    ValuePiece piece{};
    bool is_stream = false;
    StreamPart stream{};
    std::string fields{};  // The bytes of a hash with expiring fields.
  };

  /// Appends the indexes of the keys that must be read again to `replaced`.
  void read_round(std::span<Reading> readings, const PieceSink& sink,
                  std::vector<std::size_t>& replaced);
  void read_types(std::span<Reading> readings);
  /// Returns false if the key was replaced meanwhile, or if the side has failed.
  bool read_large(Reading& reading, const PieceSink& sink);
  void read_contents(std::span<Reading> readings, CommandBatch& batch, std::size_t bytes_max);
  void take_content(Reading& reading, const CommandBatch::Answer& content, std::string_view expiry);
  void take_bytes(Reading& reading, std::string_view bytes) const;
  void read_field_expiry(std::span<Reading> readings);
  void take_field_expiry(Reading& reading, std::string_view reply);
  void take_hash_dump(Reading& reading, std::string_view reply);

  Side& side_;
  ValueForm form_;
  /// The keys of one pipeline. It follows the size of the values, because a server buffers all
  /// replies of a pipeline.
  std::size_t width_ = kWidthMin;
};

}  // namespace kvferry::cli
