// Looks ahead in a pipeline of Redis requests for the keys that they will probably use.
//
// Threads: This is a pure function.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace kvferry::resp {

/// Fills `keys` with the first argument of each request at the start of `bytes`, and returns the
/// number of requests. Most commands have their key there; one without arguments gets an empty
/// view. The scan stops at a request that is incomplete or not of the form in short_request.h.
/// It also stops when `keys` is full. The views point into `bytes`.
std::size_t peek_pipeline_keys(std::string_view bytes, std::span<std::string_view> keys);

}  // namespace kvferry::resp
