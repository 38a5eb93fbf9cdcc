#include "proxy/placement/hash_spooky.h"

#include <array>
#include <bit>
#include <cstddef>

#include "proxy/placement/little_endian.h"

namespace kvferry::placement {
namespace {

constexpr std::uint64_t kSpookyFill = 0xdeadbeefdeadbeefU;
constexpr std::size_t kSpookyWords = 12;
constexpr std::size_t kSpookyBlockBytes = 8 * kSpookyWords;

/// The state of the hash. Each round shifts the roles of its words by one, so indexes wrap around.
template <std::size_t Count>
struct SpookyState {
  std::array<std::uint64_t, Count> words{};

  std::uint64_t& operator[](std::size_t index) noexcept { return words[index % Count]; }
};

/// Hashes a text of less than two blocks.
std::uint64_t spooky_of_short(std::string_view text, std::uint64_t seed) noexcept {
  constexpr std::array kMixTurns = {50, 52, 30, 41, 54, 48, 38, 37, 62, 34, 5, 36};
  constexpr std::array kEndTurns = {15, 52, 26, 51, 28, 9, 47, 54, 32, 25, 63};
  const std::uint64_t size = text.size();
  SpookyState<4> state{{seed, seed, kSpookyFill, kSpookyFill}};
  // Pairs of words are added alternately to the state's upper and lower half. A mix follows each
  // addition to the upper half.
  for (std::size_t half = 2; text.size() >= 16; half ^= 2, text.remove_prefix(16)) {
    state[half] += load_little64(&text.front());
    state[half + 1] += load_little64(text.data() + 8);
    for (std::size_t i = 0; half == 2 && i < kMixTurns.size(); ++i) {
      state[i + 2] = std::rotl(state[i + 2], kMixTurns[i]) + state[i + 3];
      state[i] ^= state[i + 2];
    }
  }
  std::array<char, 16> tail{};
  text.copy(tail.data(), tail.size());
  state[2] += text.empty() ? kSpookyFill : load_little64(tail.data());
  state[3] += (text.empty() ? kSpookyFill : load_little64(tail.data() + 8)) + (size << 56);
  for (std::size_t i = 0; i < kEndTurns.size(); ++i) {
    state[i + 3] ^= state[i + 2];
    state[i + 2] = std::rotl(state[i + 2], kEndTurns[i]);
    state[i + 3] += state[i + 2];
  }
  return state[0];
}

std::uint64_t spooky_of_long(std::string_view text, std::uint64_t seed) noexcept {
  constexpr std::array kMixTurns = {11, 32, 43, 31, 17, 28, 39, 57, 55, 54, 22, 46};
  constexpr std::array kEndTurns = {44, 15, 34, 21, 38, 33, 10, 13, 38, 53, 42, 54};
  SpookyState<kSpookyWords> state;
  for (std::size_t i = 0; i < kSpookyWords; ++i) {
    state[i] = i % 3 == 2 ? kSpookyFill : seed;
  }
  for (; text.size() >= kSpookyBlockBytes; text.remove_prefix(kSpookyBlockBytes)) {
    for (std::size_t i = 0; i < kSpookyWords; ++i) {
      state[i] += load_little64(text.data() + (8 * i));
      state[i + 2] ^= state[i + 10];
      state[i + 11] ^= state[i];
      state[i] = std::rotl(state[i], kMixTurns[i]);
      state[i + 11] += state[i + 1];
    }
  }
  std::array<char, kSpookyBlockBytes> tail{};
  text.copy(tail.data(), tail.size());
  tail.back() = static_cast<char>(text.size());
  for (std::size_t i = 0; i < kSpookyWords; ++i) {
    state[i] += load_little64(tail.data() + (8 * i));
  }
  for (std::size_t i = 0; i < 3 * kSpookyWords; ++i) {
    state[i + 11] += state[i + 1];
    state[i + 2] ^= state[i + 11];
    state[i + 1] = std::rotl(state[i + 1], kEndTurns[i % kSpookyWords]);
  }
  return state[0];
}

}  // namespace

std::uint32_t hash_spooky32(std::string_view text, std::uint32_t seed) noexcept {
  const bool is_short = text.size() < 2 * kSpookyBlockBytes;
  return static_cast<std::uint32_t>(is_short ? spooky_of_short(text, seed)
                                             : spooky_of_long(text, seed));
}

}  // namespace kvferry::placement
