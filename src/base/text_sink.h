// TextSink: a destination for diagnostic text that the embedding program chooses.
#pragma once

#include <functional>
#include <string_view>

namespace kvferry::base {

/// Receives whole lines, line ends included, and returns false if it could not write them. Several
/// threads may call it at the same time.
using TextSink = std::function<bool(std::string_view text)>;

/// The sink that drops all text.
inline bool discard_text(std::string_view /*text*/) {
  return true;
}

}  // namespace kvferry::base
