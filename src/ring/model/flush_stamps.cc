#include "ring/model/flush_stamps.h"

#include <algorithm>

#include "ring/model/codec.h"

namespace kvferry::convergence {

std::optional<FlushStamps> FlushStamps::parse(std::string_view bytes) {
  Decoder decoder(bytes);
  std::uint8_t format = 0;
  std::vector<FlushStamp> stamps;
  if (!decoder.get(format) || !decoder.get(stamps)) {
    return std::nullopt;
  }
  FlushStamps parsed;
  for (const FlushStamp& stamp : stamps) {
    parsed.raise(stamp);
  }
  return parsed.serialize() == bytes ? std::optional(parsed) : std::nullopt;
}

std::string FlushStamps::serialize() const {
  const std::string bytes = encode(kFlushStampsFormat) + encode(stamps_);
  return bytes + encode(hash_bytes(bytes));
}

bool FlushStamps::raise(const FlushStamp& stamp) {
  if (stamp.database > kDatabaseNumberMax || stamp.time <= time_of(stamp.database)) {
    return false;
  }
  auto place = std::ranges::lower_bound(stamps_, stamp.database, {}, &FlushStamp::database);
  if (place != stamps_.end() && place->database == stamp.database) {
    hash_ ^= hash_bytes(encode(*place));
    place = stamps_.erase(place);
  }
  stamps_.insert(place, stamp);
  hash_ ^= hash_bytes(encode(stamp));
  latest_ = std::max(latest_, stamp.time);
  return true;
}

std::uint64_t FlushStamps::time_of(std::uint32_t database) const noexcept {
  const auto found = std::ranges::lower_bound(stamps_, database, {}, &FlushStamp::database);
  return found != stamps_.end() && found->database == database ? found->time : 0;
}

}  // namespace kvferry::convergence
