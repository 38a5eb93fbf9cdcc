// ReplacedKeys: finds the keys that a request would have overwritten, while that request is read
// and dropped for its size. A cache deletes those keys, so that no reader gets outdated data.
//
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/resp/request.h"

namespace kvferry::front {

class ReplacedKeys {
 public:
  /// Keys are ignored once the kept words take `bytes_max`.
  explicit ReplacedKeys(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

  /// Takes the request's next run, and then the pieces of that run's streamed argument.
  void add_run(const resp::RequestRun& run);
  void add_piece(std::string_view bytes);

  /// Returns the request with its long words cut and the values of MSET left empty. The result is
  /// empty unless the request is a plain SET, SETEX, PSETEX or MSET.
  std::vector<std::string_view> words() const;
  /// Returns the DEL of the keys in `words`, which must be a result of words() that is not empty.
  static std::vector<std::string_view> deletion_of(const std::vector<std::string_view>& words);

 private:
  void begin_word(std::uint64_t bytes);

  const std::uint64_t bytes_max_;
  std::string text_;
  std::vector<std::size_t> begins_;  // Where each word begins in text_.
  std::size_t wanted_bytes_ = 0;     // What is still to be kept of the last word.
  std::uint32_t arg_count_ = 0;
};

}  // namespace kvferry::front
