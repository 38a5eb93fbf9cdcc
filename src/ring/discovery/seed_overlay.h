// Lists of seeds from several places, made into one in which each token has one node.
//
// Threads:   pure functions.
#pragma once

#include <span>
#include <vector>

#include "ring/membership/seeds.h"

namespace kvferry::ring {

/// `seeds` without the addresses and the tokens that `others` have. A seed with no token left goes.
std::vector<Seed> subtract(std::span<const Seed> seeds, std::span<const Seed> others);

/// `upper`, and what it leaves of `lower`. Seeds of one node are joined, and all is sorted, so that
/// the order of an answer means nothing.
std::vector<Seed> overlay(std::span<const Seed> upper, std::span<const Seed> lower);

}  // namespace kvferry::ring
