// ValueReader: reads the values and expiry times of keys, in a form that depends neither on the
// server's version nor on its encodings. It sends no write.
//
// A server buffers all replies to a pipeline, so the reader first asks for the sizes of the keys.
// It then reads as many small values together as reply_goal_bytes() allows. A value that is large,
// or does not end within one read, goes to the LargeValueReader. A write between two pieces tears
// that value, which the caller must notice.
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

#include "server/cli/copy/key_sizes.h"
#include "server/cli/copy/side.h"
#include "server/cli/copy/value_piece.h"

namespace kvferry::cli {

class ValueReader {
 public:
  explicit ValueReader(Side& side) : side_(side) {}

  /// Passes each key of the selected database to `receiver`, in any order, also if it is absent.
  void read(std::span<const std::string> keys, const PieceSink& receiver);

 private:
  struct Reading {
    enum class State : std::uint8_t {
      Typed,     // The type is known.
      Whole,     // `piece` has the value, or says that the key is absent.
      Large,     // Only the expiry time is known.
      Replaced,  // The key has changed between two commands.
    };

    State state = State::Typed;
    ValuePiece piece{};
    KeySize size{};
    bool is_small = true;  // The content is read together with the expiry time.
    bool is_stream = false;
    convergence::StreamPart stream{};
    std::string fields{};  // The bytes of a hash with expiring fields.
  };

  /// Returns the Readings of the keys with these indexes.
  std::vector<Reading> measure(std::span<const std::string> keys,
                               std::span<const std::size_t> indexes);
  /// Appends the indexes of the keys that must be read again to `replaced`.
  void read_round(std::span<Reading> readings, const PieceSink& sink,
                  std::vector<std::size_t>& replaced);
  /// Returns false if the key was replaced meanwhile, or if the side has failed.
  bool read_large(Reading& reading, const PieceSink& sink);
  void read_contents(std::span<Reading> readings, CommandBatch& batch);
  static void append_content_read(std::string& out, const Reading& reading);
  void take_content(Reading& reading, std::string_view content, std::string_view expiry);
  void take_bytes(Reading& reading, std::string_view bytes) const;
  void read_field_expiry(std::span<Reading> readings);
  void take_field_expiry(Reading& reading, std::string_view reply);

  Side& side_;
};

}  // namespace kvferry::cli
