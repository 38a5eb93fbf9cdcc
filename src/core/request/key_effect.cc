#include "core/request/key_effect.h"

#include "core/protocol/memcache/effect.h"

namespace kvferry::request {

using memcache::Command;
using memcache::MetaFlags;

namespace {

constexpr std::uint64_t bits_of(std::string_view letters) {
  std::uint64_t bits = 0;
  for (const char letter : letters) {
    bits |= MetaFlags::bit_of(letter);
  }
  return bits;
}

/// The flags of mg that a cached or shared reply can answer.
constexpr std::uint64_t kReadingFlags = bits_of("vfsckOq");
/// The flags that such a reply cannot answer, but that change nothing.
constexpr std::uint64_t kLookingFlags = bits_of("bthl");

/// A route cannot cache or share the reply to flags that it does not know, so it treats them like
/// a write.
KeyEffect effect_of_meta_get(const MetaFlags& flags) noexcept {
  if (flags.error != memcache::MetaError::None ||
      (flags.present & ~(kReadingFlags | kLookingFlags)) != 0) {
    return KeyEffect::Changes;
  }
  return (flags.present & kLookingFlags) == 0 ? KeyEffect::Reads : KeyEffect::Looks;
}

}  // namespace

KeyEffect key_effect_of(const memcache::Request& request, const MetaFlags& flags) noexcept {
  if (!memcache::has_key(request.command)) {
    return KeyEffect::Looks;
  }
  if (memcache::effect_of(request) != base::Effect::Read) {
    return KeyEffect::Changes;
  }
  if (request.command == Command::Mg) {
    return effect_of_meta_get(flags);
  }
  return request.command == Command::Me ? KeyEffect::Looks : KeyEffect::Reads;
}

KeyEffect key_effect_of(const memcache::Request& request) noexcept {
  return key_effect_of(
      request, request.command == Command::Mg ? memcache::parse_meta_flags(request) : MetaFlags{});
}

bool may_change(const RouteRequest& request) noexcept {
  const RouteCommand* const command = request.redis();
  return command != nullptr ? may_write(command->command())
                            : key_effect_of(request.shown()) == KeyEffect::Changes;
}

std::string_view plain_key(const memcache::Request& request, KeyBuffer& buffer) noexcept {
  if (!request.base64_key) [[likely]] {
    return request.key;
  }
  return memcache::decode_base64_key(request.key, buffer).value_or(request.key);
}

}  // namespace kvferry::request
