#include "ring/model/node_state.h"

#include <algorithm>

#include "ring/model/codec.h"

namespace kvferry::convergence {

bool is_well_formed(const std::vector<Tenure>& tenures) noexcept {
  return std::ranges::all_of(tenures, [](const Tenure& tenure) {
    return !tenure.places.empty() && tenure.places.is_well_formed() &&
           !tenure.charter.ballot.is_zero();
  });
}

std::string serialize(const NodeState& state) {
  std::string bytes;
  Encoder encoder(bytes);
  const std::uint8_t without_id = state.log.phase == LogPhase::Off ? 1 : 2;
  const std::uint8_t format = state.members.ring_id() == 0 ? without_id : kNodeStateFormat;
  encoder.put(format);
  encoder.put(state);
  if (format >= 2) {
    encoder.put(state.log);
    encoder.put(state.ordering);
    encoder.put(state.ordering_in_file);
    encoder.put(state.syncs_writes);
  }
  if (format >= 3) {
    encoder.put(state.members);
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
      (format < 3 || (decoder.get(state.members) && state.members.ring_id() != 0)) &&
      is_well_formed(state.members.list) && is_well_formed(state.members.accepted) &&
      state.ordering.stage <= Ordering::Stage::Complete && decode(decoder.rest(), checksum) &&
      checksum == hash_bytes(bytes.substr(0, bytes.size() - sizeof(checksum))) &&
      state.phase <= Phase::Enforced && state.owned.is_well_formed() &&
      state.complete.is_well_formed() && state.outgoing.is_well_formed() &&
      is_well_formed(state.roster) && (format != 2 || state.log.phase != LogPhase::Off) &&
      state.log.phase <= LogPhase::On && is_well_formed(state.log.tenures) &&
      std::ranges::all_of(state.log.fences, &PlaceSet::is_well_formed, &Fence::places);
  if (!is_sound) {
    return base::Error(base::ErrorCode::InvalidInput, "the node's state in the store is damaged");
  }
  return state;
}

}  // namespace kvferry::convergence
