#include "server/cli/ring/rack_shares.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <iterator>

namespace kvferry::cli {
namespace {

/// A smaller part of the ring is a rounding error, and not worth a token.
constexpr double kTakenShareMin = 1e-7;

/// Returns the share at which `count` new nodes are level with the nodes that they take from.
double level_of_shares(std::vector<double> shares, std::size_t count) {
  std::ranges::sort(shares, std::greater());
  double sum = 0;
  double level = 0;
  for (std::size_t at = 0; at < shares.size() && shares[at] > level; ++at) {
    sum += shares[at];
    level = sum / static_cast<double>(count + at + 1);
  }
  return level;
}

}  // namespace

RackShares::RackShares(ring::KeyHash hash)
    : step_places_(ring::place_step(hash)),
      step_count_((ring::largest_place(hash) / step_places_) + 1) {}

void RackShares::add_owner(const Tokens& tokens) {
  for (const ring::Token& token : tokens) {
    const std::uint64_t end = (token.magnitude + step_places_ - 1) / step_places_;
    owner_by_end_.emplace(std::min(end, step_count_ - 1), owner_count_);
  }
  ++owner_count_;
}

/// With slots, the token is the last place of the slot before `end`.
ring::Token RackShares::token_at(std::uint64_t end) const {
  const auto place = static_cast<std::uint32_t>(end % step_count_ * step_places_);
  if (place == 0) {
    return {.sign = ring::Token::Sign::Zero};
  }
  return {.magnitude = step_places_ == 1 ? place : place - 1};
}

std::vector<RackShares::Arc> RackShares::arcs() const {
  std::vector<Arc> all;
  for (auto at = owner_by_end_.begin(); at != owner_by_end_.end(); ++at) {
    const bool is_last = std::next(at) == owner_by_end_.end();
    const auto& [end, owner] = is_last ? *owner_by_end_.begin() : *std::next(at);
    all.push_back({at->first, end + (is_last ? step_count_ : 0) - at->first, owner});
  }
  return all;
}

std::vector<RackShares::Tokens> RackShares::divide_equally(std::size_t count) const {
  std::vector<Tokens> nodes(count);
  for (std::size_t at = 0; at < count; ++at) {
    nodes[at].push_back(token_at(at * step_count_ / count));
  }
  return nodes;
}

std::vector<RackShares::Tokens> RackShares::halve_widest(std::size_t count) const {
  RackShares grown = *this;
  std::vector<Tokens> nodes(count);
  for (Tokens& tokens : nodes) {
    const Arc widest = std::ranges::max(grown.arcs(), {}, &Arc::length);
    tokens.push_back(token_at(widest.begin + (widest.length / 2)));
    grown.add_owner(tokens);
  }
  return nodes;
}

void RackShares::take(std::uint64_t length, std::vector<Arc>& arcs, Tokens& tokens) const {
  while (length != 0) {
    Arc& widest = *std::ranges::max_element(arcs, {}, &Arc::length);
    // The old token stays, and keeps at least its own step.
    const std::uint64_t part = std::min(length, widest.length - 1);
    if (part == 0) {
      return;
    }
    widest.begin += part;
    widest.length -= part;
    length -= part;
    tokens.push_back(token_at(widest.begin));
  }
}

std::vector<RackShares::Tokens> RackShares::take_evenly(std::size_t count) const {
  std::vector<std::vector<Arc>> arcs_of(owner_count_);
  std::vector<double> shares(owner_count_);
  for (const Arc& arc : arcs()) {
    arcs_of[arc.owner].push_back(arc);
    shares[arc.owner] += static_cast<double>(arc.length);
  }
  const double level = level_of_shares(shares, count);
  const double sliver = kTakenShareMin * static_cast<double>(step_count_);
  std::vector<Tokens> nodes(count);
  for (std::size_t at = 0; at < count; ++at) {
    double owed = 0;  // What rounding leaves over comes from the next owner.
    for (std::size_t owner = 0; owner < owner_count_; ++owner) {
      owed += std::max(0.0, shares[owner] - level) / static_cast<double>(count - at);
      if (const double length = std::round(owed); length > sliver) {
        take(static_cast<std::uint64_t>(length), arcs_of[owner], nodes[at]);
        shares[owner] -= length;
        owed -= length;
      }
    }
    std::ranges::sort(nodes[at]);
  }
  return nodes;
}

}  // namespace kvferry::cli
