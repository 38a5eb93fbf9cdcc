#include "proxy/placement/mcrouter_hash.h"

#include <bit>
#include <limits>

#include "core/base/check.h"
#include "proxy/placement/hash_crc.h"
#include "proxy/placement/hash_spooky.h"
#include "proxy/placement/little_endian.h"

namespace kvferry::placement {
namespace {

constexpr std::uint32_t kCh3Tries = 32;
constexpr std::uint32_t kCh3Levels = 23;
constexpr std::uint32_t kCh3WeightSeed = 0xface2014;

/// An endless sequence of bits that depends only on a key. Its first word is the key's
/// MurmurHash64A, and each further word is that hash of the word before.
class Ch3Bits {
 public:
  explicit Ch3Bits(std::string_view key) noexcept : first_(hash_of(key)), word_(first_) {}

  /// Starts to read the bits of `level`, which lie kCh3Levels apart.
  void start(std::uint32_t level) noexcept {
    word_ = first_;
    offset_ = level;
  }

  std::uint32_t next() noexcept {
    if (offset_ >= 64) {
      word_ = finish(absorb(kSeed ^ (8 * kFactor), word_));
      offset_ -= 64;
    }
    const auto bit = static_cast<std::uint32_t>((word_ >> offset_) & 1);
    offset_ += kCh3Levels;
    return bit;
  }

 private:
  static constexpr std::uint64_t kSeed = 4193360111;
  static constexpr std::uint64_t kFactor = 0xc6a4a7935bd1e995U;

  static std::uint64_t fold(std::uint64_t word) noexcept { return word ^ (word >> 47); }
  static std::uint64_t finish(std::uint64_t hash) noexcept { return fold(fold(hash) * kFactor); }
  static std::uint64_t absorb(std::uint64_t hash, std::uint64_t word) noexcept {
    return (hash ^ (fold(word * kFactor) * kFactor)) * kFactor;
  }
  static std::uint64_t hash_of(std::string_view key) noexcept {
    std::uint64_t hash = kSeed ^ (key.size() * kFactor);
    for (; key.size() >= 8; key.remove_prefix(8)) {
      hash = absorb(hash, load_little64(&key.front()));
    }
    for (std::size_t at = 0; at < key.size(); ++at) {
      hash ^= std::uint64_t{static_cast<unsigned char>(key[at])} << (8 * at);
    }
    return finish(key.empty() ? hash : hash * kFactor);
  }

  std::uint64_t first_;
  std::uint64_t word_;
  std::uint32_t offset_ = 0;
};

/// Level n holds the buckets whose number has n bits. One bit decides whether a key stays on its
/// level, and the next bits select the bucket. The key draws again if that bucket does not exist.
std::uint32_t unsalted_ch3_bucket(std::string_view key, std::uint32_t count) noexcept {
  KVF_DCHECK(count >= 1 && count <= (1U << kCh3Levels));
  Ch3Bits bits(key);
  std::uint32_t tries = 0;
  for (auto level = static_cast<std::uint32_t>(32 - std::countl_zero(count - 1)); level > 0;
       --level) {
    for (bits.start(level); tries < kCh3Tries && bits.next() == 1; ++tries) {
      std::uint32_t bucket = 1;
      for (std::uint32_t i = 1; i < level; ++i) {
        bucket = (2 * bucket) + bits.next();
      }
      if (bucket < count) {
        return bucket;
      }
    }
  }
  return 0;
}

/// A key followed by a salt. A key that is too long for memcached is truncated.
class SaltedKey {
 public:
  SaltedKey(std::string_view key, std::string_view salt) noexcept
      : size_(key.copy(bytes_, kKeyBytesMax)) {
    size_ += salt.copy(bytes_ + size_, kSaltBytesMax);
  }

  std::string_view text() const noexcept { return {bytes_, size_}; }
  /// Returns text() followed by the digits of `number`, which is below 100, in reverse order.
  std::string_view numbered(std::uint32_t number) noexcept {
    bytes_[size_] = static_cast<char>('0' + (number % 10));
    bytes_[size_ + 1] = static_cast<char>('0' + (number / 10));
    return {bytes_, size_ + (number < 10 ? 1 : 2)};
  }

 private:
  static constexpr std::size_t kKeyBytesMax = 512;

  char bytes_[kKeyBytesMax + kSaltBytesMax + 2];
  std::size_t size_;
};

}  // namespace

std::uint32_t ch3_bucket(std::string_view key, std::string_view salt,
                         std::uint32_t count) noexcept {
  return unsalted_ch3_bucket(salt.empty() ? key : SaltedKey(key, salt).text(), count);
}

std::uint32_t weighted_ch3_bucket(std::string_view key, std::string_view salt,
                                  std::span<const double> weights) noexcept {
  SaltedKey salted(key, salt);
  std::uint32_t bucket = 0;
  for (std::uint32_t tries = 0; tries < kCh3Tries; ++tries) {
    const std::string_view text = tries == 0 ? salted.text() : salted.numbered(tries - 1);
    bucket = unsalted_ch3_bucket(text, static_cast<std::uint32_t>(weights.size()));
    const double limit = weights[bucket] * std::numeric_limits<std::uint32_t>::max();
    if (hash_spooky32(text, kCh3WeightSeed) < static_cast<std::uint32_t>(limit)) {
      break;
    }
  }
  return bucket;
}

std::uint32_t crc32_bucket(std::string_view key, std::string_view salt,
                           std::uint32_t count) noexcept {
  return (hash_crc32a(salt.empty() ? key : SaltedKey(key, salt).text()) & 0x7fffffffU) % count;
}

}  // namespace kvferry::placement
