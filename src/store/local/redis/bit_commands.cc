// Commands that treat a value as an array of bits. Bit 0 is the highest bit of the first byte.
#include <algorithm>
#include <bit>
#include <cstddef>
#include <optional>

#include "core/protocol/resp/integer.h"
#include "store/local/redis/store_commands.h"

namespace kvferry::local {
namespace {

constexpr std::int64_t kBitsPerByte = 8;
/// Redis's limit, which follows from its largest value of 512 MiB.
constexpr std::int64_t kBitOffsetMax = (std::int64_t{1} << 32) - 1;
constexpr std::string_view kBitOffsetError = "ERR bit offset is not an integer or out of range";

bool read_bit_offset(std::string_view word, std::int64_t& offset) {
  return resp::read_integer(word, offset) && offset >= 0 && offset <= kBitOffsetMax;
}

std::size_t byte_of_bit(std::int64_t offset) {
  return static_cast<std::size_t>(offset / kBitsPerByte);
}

unsigned mask_of_bit(std::int64_t offset) {
  return 0x80U >> static_cast<unsigned>(offset % kBitsPerByte);
}

bool is_bit_set(char byte, std::int64_t offset) {
  return (static_cast<unsigned char>(byte) & mask_of_bit(offset)) != 0;
}

/// The range of BITCOUNT or BITPOS as the client sent it. Negative positions count from the end.
struct AskedRange {
  std::int64_t first = 0;
  std::int64_t last = -1;
  std::int64_t unit_bits = kBitsPerByte;
};

/// The bits from `first` to `last`, both included. It is empty if `first` is greater.
struct BitRange {
  std::int64_t first = 0;
  std::int64_t last = 0;

  /// Returns the bits of the byte at `index` that are within the range.
  unsigned mask_at(std::size_t index) const {
    const unsigned from_first = index == byte_of_bit(first) ? mask_of_bit(first) * 2 - 1 : 0xffU;
    const unsigned after_last = index == byte_of_bit(last) ? mask_of_bit(last) - 1 : 0U;
    return from_first & ~after_last;
  }
};

/// Parses [first [last [BYTE|BIT]]]. Returns the error, or an empty text.
std::string_view read_bit_range(std::span<const std::string_view> words, AskedRange& range) {
  if (words.size() > 3) {
    return kSyntaxError;
  }
  if ((!words.empty() && !resp::read_integer(words[0], range.first)) ||
      (words.size() > 1 && !resp::read_integer(words[1], range.last))) {
    return kNoIntegerError;
  }
  if (words.size() == 3 && is_word(words[2], "bit")) {
    range.unit_bits = 1;
  } else if (words.size() == 3 && !is_word(words[2], "byte")) {
    return kSyntaxError;
  }
  return {};
}

BitRange bits_within(const AskedRange& asked, std::int64_t value_bytes) {
  const std::int64_t units = value_bytes * kBitsPerByte / asked.unit_bits;
  const auto from_start = [units](std::int64_t position) {
    return position < 0 ? std::max(position, -units) + units : position;
  };
  const std::int64_t first = std::min(from_start(asked.first), units);
  const std::int64_t last = std::min(from_start(asked.last), units - 1);
  return {.first = first * asked.unit_bits, .last = (last + 1) * asked.unit_bits - 1};
}

/// Here and in the next function, `part` holds the bytes of `range`, which must not be empty.
std::int64_t count_set_bits(std::string_view part, const BitRange& range) {
  std::int64_t count = 0;
  for (std::size_t index = byte_of_bit(range.first); index <= byte_of_bit(range.last); ++index) {
    count += std::popcount(static_cast<unsigned char>(part[index - byte_of_bit(range.first)]) &
                           range.mask_at(index));
  }
  return count;
}

/// Returns -1 if no bit in the range equals `wanted`.
std::int64_t position_of_bit(std::string_view part, const BitRange& range, bool wanted) {
  const unsigned inversion = wanted ? 0U : 0xffU;
  for (std::size_t index = byte_of_bit(range.first); index <= byte_of_bit(range.last); ++index) {
    const auto found = static_cast<unsigned char>(
        (static_cast<unsigned char>(part[index - byte_of_bit(range.first)]) ^ inversion) &
        range.mask_at(index));
    if (found != 0) {
      return static_cast<std::int64_t>(index) * kBitsPerByte + std::countl_zero(found);
    }
  }
  return -1;
}

enum class BitOperation : std::uint8_t { And, Or, Xor, Not };

std::optional<BitOperation> bit_operation_of(std::string_view word) {
  if (is_word(word, "and")) {
    return BitOperation::And;
  }
  if (is_word(word, "or")) {
    return BitOperation::Or;
  }
  if (is_word(word, "xor")) {
    return BitOperation::Xor;
  }
  return is_word(word, "not") ? std::optional(BitOperation::Not) : std::nullopt;
}

char combine_bytes(BitOperation operation, char result, char operand) {
  switch (operation) {
    case BitOperation::And:
      return static_cast<char>(result & operand);
    case BitOperation::Or:
      return static_cast<char>(result | operand);
    case BitOperation::Xor:
      return static_cast<char>(result ^ operand);
    case BitOperation::Not:
      break;
  }
  return static_cast<char>(~operand);
}

/// The shorter of the two values counts as padded with zeros.
void combine_values(BitOperation operation, std::string& result, std::string_view operand) {
  result.resize(std::max(result.size(), operand.size()), '\0');
  for (std::size_t index = 0; index < result.size(); ++index) {
    result[index] =
        combine_bytes(operation, result[index], index < operand.size() ? operand[index] : '\0');
  }
}

}  // namespace

void StoreCommands::get_bit(Request& request) {
  std::int64_t offset = 0;
  if (!read_bit_offset(request.args[2], offset)) {
    request.reply.error(kBitOffsetError);
    return;
  }
  store_.copy(store::Key(request.args[1]), request.now, copy_);
  load_value(copy_, byte_of_bit(offset), byte_of_bit(offset) + 1);
  request.reply.integer(!value_.empty() && is_bit_set(value_.front(), offset) ? 1 : 0);
}

void StoreCommands::set_bit(Request& request) {
  std::int64_t offset = 0;
  if (!read_bit_offset(request.args[2], offset)) {
    request.reply.error(kBitOffsetError);
    return;
  }
  if (request.args[3] != "0" && request.args[3] != "1") {
    request.reply.error("ERR bit is not an integer or out of range");
    return;
  }
  const std::size_t index = byte_of_bit(offset);
  if (!check_size(request, request.args[1], index + 1)) {
    return;
  }
  const bool wanted = request.args[3] == "1";
  bool was_set = false;
  const auto change = [&](store::ItemCopy& copy, store::EditOptions& /*stored*/) {
    load_value(copy);
    const bool grows = index >= value_.size();
    value_.resize(std::max(value_.size(), index + 1), '\0');
    was_set = is_bit_set(value_[index], offset);
    if (was_set == wanted) {
      return grows ? Edit::Store : Edit::Keep;
    }
    value_[index] =
        static_cast<char>(static_cast<unsigned char>(value_[index]) ^ mask_of_bit(offset));
    return Edit::Store;
  };
  if (edit(request, request.args[1], change)) {
    request.reply.integer(was_set ? 1 : 0);
  }
}

void StoreCommands::count_bits(Request& request) {
  const std::span<const std::string_view> words = request.args.subspan(2);
  AskedRange asked;
  const std::string_view error = words.size() == 1 ? kSyntaxError : read_bit_range(words, asked);
  if (!error.empty()) {
    request.reply.error(error);
    return;
  }
  store_.copy(store::Key(request.args[1]), request.now, copy_);
  const BitRange range = bits_within(asked, copied_size());
  if (range.first > range.last || (asked.first < 0 && asked.last < asked.first)) {
    request.reply.integer(0);
    return;
  }
  load_value(copy_, byte_of_bit(range.first), byte_of_bit(range.last) + 1);
  request.reply.integer(count_set_bits(value_, range));
}

void StoreCommands::find_bit(Request& request) {
  std::int64_t wanted = 0;
  if (!resp::read_integer(request.args[2], wanted)) {
    request.reply.error(kNoIntegerError);
    return;
  }
  const std::span<const std::string_view> words = request.args.subspan(3);
  AskedRange asked;
  const std::string_view error = wanted == 0 || wanted == 1
                                     ? read_bit_range(words, asked)
                                     : "ERR The bit argument must be 1 or 0.";
  if (!error.empty()) {
    request.reply.error(error);
    return;
  }
  store_.copy(store::Key(request.args[1]), request.now, copy_);
  if (!copy_.is_found) {
    request.reply.integer(wanted == 0 ? 0 : -1);
    return;
  }
  const BitRange range = bits_within(asked, copied_size());
  if (range.first > range.last) {
    request.reply.integer(-1);
    return;
  }
  load_value(copy_, byte_of_bit(range.first), byte_of_bit(range.last) + 1);
  const std::int64_t position = position_of_bit(value_, range, wanted == 1);
  // A range without an explicit end includes the zeros that follow the value.
  const bool is_behind_value = position < 0 && wanted == 0 && words.size() < 2;
  request.reply.integer(is_behind_value ? range.last + 1 : position);
}

void StoreCommands::combine_bits(Request& request) {
  const std::optional<BitOperation> operation = bit_operation_of(request.args[1]);
  const std::span<const std::string_view> sources = request.args.subspan(3);
  if (!operation) {
    request.reply.error(kSyntaxError);
    return;
  }
  if (*operation == BitOperation::Not && sources.size() != 1) {
    request.reply.error("ERR BITOP NOT must be called with a single source key.");
    return;
  }
  std::string& result = old_value_;
  result.clear();
  for (std::size_t i = 0; i < sources.size(); ++i) {
    store_.copy(store::Key(sources[i]), request.now, copy_);
    load_value(copy_);
    const bool starts_result = i == 0 && *operation != BitOperation::Not;
    combine_values(starts_result ? BitOperation::Or : *operation, result, value_);
  }
  if (result.empty()) {
    store_.remove(store::Key(request.args[2]), {}, request.now);
  } else if (!replace_value(request, request.args[2], result, {})) {
    return;
  }
  request.reply.integer(std::ssize(result));
}

}  // namespace kvferry::local
