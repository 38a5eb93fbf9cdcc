// The binary encoding of peer messages and of the stored node state.
//
// A struct lists its members in a static function fields(), and is encoded as those members in
// order. Integers and enumerations are little-endian with their own width, and a bool is one byte.
// A string or vector begins with its length as a base-128 varint. A std::optional may appear only
// at the end of a message, and takes no byte if it is empty.
//
// Errors:  decode() rejects input that is truncated or has bytes left over. It does not check that
//          an enumeration has a valid value.
// Threads: The functions have no shared state, so any thread may call them.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <vector>

namespace kvferry::convergence {

static_assert(std::endian::native == std::endian::little);

template <typename T>
concept Scalar = std::is_integral_v<T> || std::is_enum_v<T>;

template <typename T>
concept Composite = requires(T& value) { T::fields(value); };

inline constexpr unsigned kVarintBits = 7;
inline constexpr unsigned kVarintMore = 1U << kVarintBits;

/// Encodes two flags in one byte, so that a flag can be added where the format has a single bool:
/// `low` is bit 0, and `high` is bit 1. A decoder that knows only `low` reads that bool as true if
/// either flag is set. A pair of optional flags takes no byte if `low` is empty.
template <typename Bool>
struct FlagPair {
  Bool& low;
  Bool& high;
};
template <typename Bool>
FlagPair(Bool&, Bool&) -> FlagPair<Bool>;

/// Encodes a number followed by an extra value, so that a field can be added to an existing format.
/// A zero or empty `extra` takes no byte. Otherwise the top bit of the encoded number is set to
/// show that `extra` follows.
template <typename Number, typename Extra>
struct WithExtra {
  Number& number;
  Extra& extra;
};
template <typename Number, typename Extra>
WithExtra(Number&, Extra&) -> WithExtra<Number, Extra>;
template <typename Number>
inline constexpr Number kHasExtraBit = ~(~Number{0} >> 1U);

/// Appends encoded values to `out`, which must outlive the encoder.
class Encoder {
 public:
  explicit Encoder(std::string& out) noexcept : out_(out) {}

  template <Scalar T>
  void put(T value) {
    if constexpr (sizeof(value) == 1) {
      put_byte(static_cast<char>(value));
    } else {
      out_.append(reinterpret_cast<const char*>(&value), sizeof(value));
    }
  }
  void put(std::string_view text) {
    put_length(text.size());
    // Reserve room for the fields that follow a large text. Otherwise appending them would
    // reallocate the buffer, and copy the text a second time.
    if (constexpr std::size_t kRoomBytes = std::size_t{1} << 20; text.size() > kRoomBytes)
        [[unlikely]] {
      out_.reserve(out_.size() + text.size() + kRoomBytes);
    }
    out_ += text;
  }
  template <typename T>
  void put(const std::vector<T>& elements) {
    put_length(elements.size());
    for (const T& element : elements) {
      put(element);
    }
  }
  template <typename T>
  void put(const std::optional<T>& tail) {
    if (tail) {
      put(*tail);
    }
  }
  void put(FlagPair<const bool> flags) {
    put(static_cast<std::uint8_t>((flags.low ? 1 : 0) | (flags.high ? 2 : 0)));
  }
  void put(FlagPair<const std::optional<bool>> flags) {
    if (flags.low) {
      put(FlagPair<const bool>{*flags.low, flags.high.value_or(false)});
    }
  }
  template <typename Number, typename Extra>
  void put(WithExtra<const Number, const Extra> pair) {
    const bool has_extra = pair.extra != Extra{};
    put(pair.number | (has_extra ? kHasExtraBit<Number> : 0));
    if (has_extra) {
      put(pair.extra);
    }
  }
  template <Composite T>
  void put(const T& value) {
    std::apply([this](const auto&... field) { (this->put(field), ...); }, T::fields(value));
  }

 private:
  [[gnu::flatten]] void put_byte(char byte) { out_.push_back(byte); }
  [[gnu::flatten]] void put_length(std::size_t length) {
    for (; length >= kVarintMore; length >>= kVarintBits) {
      out_ += static_cast<char>(length | kVarintMore);
    }
    out_ += static_cast<char>(length);
  }

  std::string& out_;
};

/// Reads values from `bytes`, which must outlive the decoder. Each get() overwrites its argument,
/// and returns false for malformed input, after which the argument may be partly filled.
class Decoder {
 public:
  explicit Decoder(std::string_view bytes) noexcept : rest_(bytes) {}

  template <Scalar T>
  bool get(T& value) noexcept {
    if (rest_.size() < sizeof(value)) {
      return false;
    }
    if constexpr (std::is_same_v<T, bool>) {
      value = rest_.front() != 0;
    } else {
      // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the size was checked above
      std::memcpy(&value, rest_.data(), sizeof(value));
    }
    rest_.remove_prefix(sizeof(value));
    return true;
  }
  /// Reads a string without copying it, so `text` points into the decoder's input.
  [[gnu::always_inline]] bool get(std::string_view& text) noexcept {
    std::size_t length = 0;
    if (!get_length(length)) {
      return false;
    }
    text = {rest_.data(), length};  // NOLINT(bugprone-suspicious-stringview-data-usage): has a size
    rest_.remove_prefix(length);
    return true;
  }
  bool get(std::string& text) {
    std::string_view view;
    const bool is_sound = get(view);
    text.assign(view);
    return is_sound;
  }
  template <typename T>
  bool get(std::vector<T>& elements) {
    return get_elements(elements);
  }
  /// This overload is on the hot path, because it decodes the keys of each request. It is flattened
  /// because g++ would otherwise stop inlining early in a large translation unit.
  template <typename T>
    requires std::is_trivially_copyable_v<T>
  [[gnu::flatten]] bool get(std::vector<T>& elements) {
    return get_elements(elements);
  }
  template <typename T>
  bool get(std::optional<T>& tail) {
    if (rest_.empty()) {
      tail.reset();
      return true;
    }
    return get(tail.emplace());
  }
  bool get(FlagPair<bool> flags) noexcept {
    std::uint8_t byte = 0;
    const bool is_sound = get(byte);
    flags.low = (byte & 1U) != 0;
    flags.high = (byte & 2U) != 0;
    return is_sound;
  }
  bool get(FlagPair<std::optional<bool>> flags) noexcept {
    flags.low = flags.high = std::nullopt;
    return rest_.empty() || get(FlagPair{flags.low.emplace(), flags.high.emplace()});
  }
  template <typename Number, typename Extra>
  bool get(WithExtra<Number, Extra> pair) {
    pair.extra = {};
    if (!get(pair.number)) {
      return false;
    }
    const bool has_extra = (pair.number & kHasExtraBit<Number>) != 0;
    pair.number &= ~kHasExtraBit<Number>;
    return !has_extra || (get(pair.extra) && pair.extra != Extra{});
  }
  template <Composite T>
  bool get(T& value) {
    return std::apply([this](auto&&... field) { return (this->get(field) && ...); },
                      T::fields(value));
  }

  std::string_view rest() const noexcept { return rest_; }

 private:
  /// Reads a vector. The vector grows only as elements are read, so a corrupt length cannot cause a
  /// large allocation.
  template <typename T>
  bool get_elements(std::vector<T>& elements) {
    std::size_t length = 0;
    bool is_sound = get_length(length);
    elements.clear();
    for (; is_sound && length != 0; --length) {
      is_sound = get(elements.emplace_back());
    }
    return is_sound;
  }
  /// Reads the length of a string or vector. Every element takes at least one byte, so a length
  /// above the size of the remaining input is malformed.
  [[gnu::always_inline]] bool get_length(std::size_t& length) noexcept {
    if (rest_.empty() || static_cast<std::uint8_t>(rest_.front()) >= kVarintMore) {
      return get_long_length(length);
    }
    length = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return length <= rest_.size();
  }
  [[gnu::noinline]] bool get_long_length(std::size_t& length) noexcept {
    constexpr unsigned kShiftMax = 4 * kVarintBits;
    std::uint8_t byte = kVarintMore;
    for (unsigned shift = 0; byte >= kVarintMore; shift += kVarintBits) {
      if (shift > kShiftMax || !get(byte)) {
        return false;
      }
      length |= std::size_t{byte % kVarintMore} << shift;
    }
    return length <= rest_.size();
  }

  std::string_view rest_;
};

template <typename T>
std::string encode(const T& value) {
  std::string bytes;
  Encoder(bytes).put(value);
  return bytes;
}

template <typename T>
bool decode(std::string_view bytes, T& value) {
  Decoder decoder(bytes);
  return decoder.get(value) && decoder.rest().empty();
}

}  // namespace kvferry::convergence
