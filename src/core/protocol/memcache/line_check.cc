#include "core/protocol/memcache/line_check.h"

#include <array>
#include <cstddef>

#include "core/protocol/memcache/base64.h"
#include "core/protocol/memcache/meta_flags.h"
#include "core/protocol/memcache/storage_args.h"
#include "core/protocol/memcache/token_walker.h"

namespace kvferry::memcache {
namespace {

/// The command, key, flags, exptime and length, and one more word: `noreply`, or any other word,
/// which memcached ignores. memcached's proxy sends `noreplY` to get a reply.
constexpr std::size_t kSetWordsMax = 6;

/// memcached 1.6.18 counts the line end towards kMetaTokensMax, and checks that limit before it
/// reads the length of the value. The command, key and length are not flags.
constexpr std::size_t kMetaSetFlagsMax = kMetaTokensMax - 1 - 3;

MetaError find_meta_set_error(const Request& request) {
  const MetaFlags flags = parse_meta_flags(request);
  if (flags.error != MetaError::None) {
    return flags.error;
  }
  if (flags.letter_count > kMetaSetFlagsMax) {
    return MetaError::TooManyTokens;
  }
  if (!request.base64_key) {
    return MetaError::None;
  }
  std::array<char, kDecodedKeyBytesMax> decoded{};
  return decode_base64_key(request.key, decoded) ? MetaError::None : MetaError::BadKey;
}

bool is_valid_storage_line(const Request& request) {
  const std::size_t words_max = kSetWordsMax + (request.command == Command::Cas ? 1 : 0);
  return parse_storage_args(request).error == ArgsError::None &&
         token_at(request.line_text(), words_max).empty();
}

}  // namespace

std::string_view find_line_error(const Request& request) noexcept {
  // memcached reads a line only up to its first NUL byte. It might miss the length of the value, or
  // see a noreply that we do not.
  if (request.line.find('\0') != std::string_view::npos) {
    return args_error_line(ArgsError::BadLine);
  }
  if (request.command == Command::Ms) {
    return meta_error_line(find_meta_set_error(request));
  }
  if (is_storage(request.command) && !is_valid_storage_line(request)) {
    return args_error_line(ArgsError::BadLine);
  }
  return {};
}

}  // namespace kvferry::memcache
