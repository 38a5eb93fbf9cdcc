// RequestParser: parses the requests of a Redis client from input that arrives in any pieces.
//
// The caller keeps the input from the start of the current run, passes all of it to each call, and
// removes size_bytes once a run is done. The parser never rescans a byte.
//
// Source:   see request.h.
// Lifetime: the returned views last until the next call, and no longer than the input.
// Threads:  one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/parsed.h"
#include "core/protocol/resp/inline_words.h"
#include "core/protocol/resp/request.h"

namespace kvferry::resp {

/// The parser keeps capacity for this many arguments between requests.
inline constexpr std::size_t kArgsKept = 256;
/// It keeps capacity for this many decoded bytes of inline requests.
inline constexpr std::size_t kInlineBytesKept = 1024;

struct ParserLimits {
  std::uint32_t args_max = kArgsMaxDefault;
  std::uint64_t bulk_bytes_max = kBulkBytesMaxDefault;
  /// Arguments of at least this size are streamed instead of buffered.
  std::uint64_t stream_bytes_min = std::uint64_t{64} * 1024;
  bool is_client_known = true;  // The client has authenticated, or does not need to.
};

class RequestParser {
 public:
  using Outcome = base::Parsed<RequestRun, ParseFailure>;

  explicit RequestParser(const ParserLimits& limits) noexcept : limits_(limits) {}

  /// `bytes` must begin after the last run and its streamed argument. A run without arguments is an
  /// empty request, which gets no reply. The caller must not call this again after a failure.
  Outcome parse(std::string_view bytes);

  /// Restarts the request for which the last call returned its first run or asked for more input.
  void rewind() noexcept;
  /// As rewind(), but the request is then buffered and returned as one run.
  void gather() noexcept;
  /// Discards the current or next request: its remaining arguments each end a run, so that the
  /// caller need not buffer them.
  void skip() noexcept;
  /// After parse() has asked for more, this returns the run's size up to the end of its incomplete
  /// argument, or 0 if that is unknown.
  std::size_t expected_bytes() const noexcept { return has_length_ ? at_ + bulk_bytes_ + 2 : 0; }
  /// This applies from the next request on.
  void set_client_known(bool is_known) noexcept { limits_.is_client_known = is_known; }
  /// Returns the total size of the lines and lengths that have been scanned.
  std::uint64_t scanned_bytes_for_test() const noexcept { return scanned_bytes_; }

 private:
  enum class Phase : std::uint8_t {
    Begin,     // At the first byte of a request.
    Elements,  // Inside of an array.
  };
  enum class Step : std::uint8_t { Go, NeedMore, Stream, Failed };

  /// The fast path, tried once per request: reads a short, complete request into args_ and returns
  /// its size. It returns 0 for the rest, which parse_in_steps() handles. The two always agree.
  std::size_t read_short(std::string_view bytes);
  Outcome parse_in_steps(std::string_view bytes);
  Outcome parse_inline(std::string_view bytes);
  Step read_count(std::string_view bytes);
  Step read_elements(std::string_view bytes);
  bool read_short_element(std::string_view bytes);
  Step read_length(std::string_view bytes);
  Step read_element(std::string_view bytes);
  /// Finds the end of the line at at_. It returns Failed if the line is too long.
  Step find_line(std::string_view bytes, RequestError too_long, std::string_view& line);
  Step fail(RequestError error, char found = 0) noexcept {
    failure_ = ParseFailure{.error = error, .found = found};
    return Step::Failed;
  }
  Outcome outcome_of(Step step, std::string_view bytes);
  /// Returns the arguments read so far as a run that points into `bytes`.
  RequestRun finish(std::string_view bytes);

  ParserLimits limits_;
  Phase phase_ = Phase::Begin;
  bool has_length_ = false;    // bulk_bytes_ is that of the element at at_.
  bool is_gathering_ = false;  // No argument of this request is streamed.
  bool is_skipping_ = false;   // Every argument of this request is streamed.
  std::uint32_t arg_count_ = 0;
  std::uint32_t seen_count_ = 0;    // Arguments of earlier runs, streamed ones included.
  std::size_t at_ = 0;              // The input before this is parsed.
  std::size_t searched_bytes_ = 0;  // This much input has no line end.
  std::uint64_t bulk_bytes_ = 0;
  std::uint64_t streamed_bytes_ = 0;  // Of the run that is returned.
  std::uint64_t scanned_bytes_ = 0;
  ParseFailure failure_;
  std::vector<WordPlace> places_;  // The arguments, as offsets in the run.
  std::vector<std::string_view> args_;
  std::string inline_bytes_;  // Decoded arguments of an inline request.
};

}  // namespace kvferry::resp
