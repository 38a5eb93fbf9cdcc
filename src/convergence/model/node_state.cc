#include "convergence/model/node_state.h"

#include <algorithm>

#include "convergence/model/codec.h"

namespace kvferry::convergence {

bool is_well_formed(const std::vector<RosterEntry>& roster) noexcept {
  return std::ranges::all_of(roster, [](const RosterEntry& entry) {
    constexpr std::uint64_t kTokenEnd = std::uint64_t{3} << 32;
    return !entry.tokens.empty() && std::ranges::is_sorted(entry.tokens) &&
           entry.tokens.back() < kTokenEnd && entry.standing <= Standing::Left;
  });
}

bool is_well_formed(const std::vector<Tenure>& tenures) noexcept {
  return std::ranges::all_of(tenures, [](const Tenure& tenure) {
    return !tenure.places.empty() && tenure.places.is_well_formed() &&
           !tenure.charter.ballot.is_zero();
  });
}

std::string serialize(const NodeState& state) {
  std::string bytes;
  Encoder encoder(bytes);
  const bool has_logs = state.log.phase != LogPhase::Off;
  encoder.put(has_logs ? kNodeStateFormat : std::uint8_t{1});
  encoder.put(state);
  if (has_logs) {
    encoder.put(state.log);
    encoder.put(state.ordering);
    encoder.put(state.ordering_in_file);
    encoder.put(state.syncs_writes);
  }
  encoder.put(hash_bytes(bytes));
  return bytes;
}

base::Result<NodeState> parse_node_state(std::string_view bytes) {
  Decoder decoder(bytes);
  std::uint8_t format = 0;
  if (decoder.get(format) && format > kNodeStateFormat) {
    return base::Error(base::ErrorCode::Unsupported,
                       "the store's version records have format " + std::to_string(format) +
                           ", which needs a later release of kvferry");
  }
  NodeState state;
  std::uint64_t checksum = 0;
  const bool is_sound =
      format != 0 && decoder.get(state) &&
      (format == 1 || (decoder.get(state.log) && decoder.get(state.ordering) &&
                       decoder.get(state.ordering_in_file) && decoder.get(state.syncs_writes))) &&
      state.ordering.stage <= Ordering::Stage::Complete && decode(decoder.rest(), checksum) &&
      checksum == hash_bytes(bytes.substr(0, bytes.size() - sizeof(checksum))) &&
      state.phase <= Phase::Enforced && state.owned.is_well_formed() &&
      state.complete.is_well_formed() && state.outgoing.is_well_formed() &&
      is_well_formed(state.roster) && (format == 1 || state.log.phase != LogPhase::Off) &&
      state.log.phase <= LogPhase::On && is_well_formed(state.log.tenures) &&
      std::ranges::all_of(state.log.fences, &PlaceSet::is_well_formed, &Fence::places);
  if (!is_sound) {
    return base::Error(base::ErrorCode::InvalidInput, "the node's state in the store is damaged");
  }
  return state;
}

}  // namespace kvferry::convergence
