#include "ring/model/node_state.h"

#include <algorithm>

#include "ring/model/codec.h"

namespace kvferry::convergence {
namespace {

/// Decodes the fields that a stored state of this `format` has, in the order in which serialize()
/// writes them.
bool decode_state(Decoder& decoder, std::uint8_t format, NodeState& state) {
  bool is_read = format != 0 && decoder.get(state);
  if (is_read && format >= 2) {
    is_read = decoder.get(state.log) && decoder.get(state.ordering) &&
              decoder.get(state.ordering_in_file) && decoder.get(state.syncs_writes);
  }
  if (is_read && format >= 3) {
    is_read = decoder.get(state.members);
  }
  if (is_read && format >= 4) {
    is_read = decoder.get(state.trace.emplace()) && decoder.get(state.doubts);
  }
  return is_read;
}

/// Whether `rest`, which is the undecoded end of `bytes`, holds the checksum of all bytes before
/// it.
bool ends_with_checksum(std::string_view bytes, std::string_view rest) {
  std::uint64_t checksum = 0;
  return decode(rest, checksum) &&
         checksum == hash_bytes(bytes.substr(0, bytes.size() - sizeof(checksum)));
}

/// Returns the oldest storage format that can hold `state`.
std::uint8_t format_of(const NodeState& state) {
  if (state.trace) {
    return kNodeStateFormat;
  }
  if (state.members.ring_id() != 0) {
    return 3;
  }
  return state.log.phase == LogPhase::Off ? 1 : 2;
}

bool has_valid_fields(const NodeState& state) {
  const bool has_known_phases = state.phase <= Phase::Enforced && state.log.phase <= LogPhase::On &&
                                state.ordering.stage <= Ordering::Stage::Complete &&
                                state.doubts.own.is_well_formed();
  const bool has_valid_places = state.owned.is_well_formed() && state.complete.is_well_formed() &&
                                state.outgoing.is_well_formed();
  const bool has_valid_members = is_well_formed(state.roster) &&
                                 is_well_formed(state.members.list) &&
                                 is_well_formed(state.members.accepted);
  const bool has_valid_logs =
      is_well_formed(state.log.replicas) &&
      std::ranges::all_of(state.log.promises, &PlaceSet::is_well_formed, &Promise::places);
  return has_known_phases && has_valid_places && has_valid_members && has_valid_logs;
}

}  // namespace

bool is_well_formed(const std::vector<StoredReplica>& replicas) noexcept {
  return std::ranges::all_of(replicas, [](const StoredReplica& stored) {
    return !stored.places.empty() && stored.places.is_well_formed() &&
           !stored.config.ballot.is_zero();
  });
}

std::string serialize(const NodeState& state) {
  std::string bytes;
  Encoder encoder(bytes);
  const std::uint8_t format = format_of(state);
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
  if (format >= 4) {
    encoder.put(state.trace);
    encoder.put(state.doubts);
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
  const bool is_undamaged =
      decode_state(decoder, format, state) && ends_with_checksum(bytes, decoder.rest());
  if (!is_undamaged || format != format_of(state) || !has_valid_fields(state)) {
    return base::Error(base::ErrorCode::InvalidInput, "the node's state in the store is damaged");
  }
  return state;
}

}  // namespace kvferry::convergence
