// Effect: what running a request does to the backend. Each protocol has one effect_of().
#pragma once

#include <cstdint>

namespace kvferry::base {

enum class Effect : std::uint8_t {
  Read,             // It changes nothing.
  IdempotentWrite,  // Running it twice leaves the same state, unless another write intervenes.
  Write,            // Every other request, including those that kvferry does not know.
};

}  // namespace kvferry::base
