// Reads JSON with comments and trailing commas into nodes that have source positions.
//
// A string becomes a quoted scalar. A number, true, false and null become unquoted ones. Of two
// members with one name the last counts, as in mcrouter, with a warning.
#pragma once

#include "config/mcrouter/translation.h"

namespace kvferry::mcrouter {

/// Reads the source of `translation`. Returns null after the first syntax error, or if the text
/// exceeds config::kFileBytesMax or config::kDepthMax.
const Node* read_json(Translation& translation);

}  // namespace kvferry::mcrouter
