// The convergence codec: whatever decodes can be encoded, and that encoding decodes to a value with
// the same encoding. Byte 0 chooses the type, and the rest is its encoding.
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "ring/model/backup.h"
#include "ring/model/codec.h"
#include "ring/model/messages.h"
#include "ring/model/node_state.h"

namespace kvferry::convergence {
namespace {

using fuzz::require;

template <typename Message>
void check_message(std::string_view bytes) {
  Message first;
  if (!decode(bytes, first)) {
    return;
  }
  const std::string encoded = encode(first);
  Message second;
  require(encoded.size() <= bytes.size() && decode(encoded, second) && encode(second) == encoded);
}

void check_stored_state(std::string_view bytes) {
  const base::Result<NodeState> first = parse_node_state(bytes);
  if (!first) {
    return;
  }
  const std::string encoded = serialize(*first);
  const base::Result<NodeState> second = parse_node_state(encoded);
  require(second && *second == *first && serialize(*second) == encoded);
  require(first->owned.without(first->complete).is_well_formed());
}

/// Adds the checksum, since no mutation finds it.
void check_state_without_checksum(std::string_view bytes) {
  check_stored_state(std::string(bytes) + encode(hash_bytes(bytes)));
}

void check_flush_stamps(std::string_view bytes) {
  const FlushStamps stamps =
      FlushStamps::parse(std::string(bytes) + encode(hash_bytes(bytes))).value_or(FlushStamps());
  for (const auto& [database, time] : stamps.all()) {
    require(stamps.time_of(database) == time && time <= stamps.latest());
  }
}

// The corpus depends on this order, so new types go to the end.
constexpr std::array kChecks = {
    check_stored_state,          check_state_without_checksum, check_message<Envelope>,
    check_message<Status>,       check_message<Put>,           check_message<PutReply>,
    check_message<Read>,         check_message<ReadReply>,     check_message<Submit>,
    check_message<SubmitReply>,  check_message<Prepare>,       check_message<PrepareReply>,
    check_message<Accept>,       check_message<AcceptReply>,   check_message<Fetch>,
    check_message<FetchReply>,   check_message<Hint>,          check_message<HintReply>,
    check_message<Purge>,        check_message<PurgeReply>,    check_message<Digests>,
    check_message<DigestsReply>, check_message<List>,          check_message<ListReply>,
    check_message<Inspect>,      check_message<InspectReply>,  check_message<Flush>,
    check_message<FlushReply>,   check_message<Survey>,        check_message<SurveyReply>,
    check_message<Forward>,      check_message<ForwardReply>,  check_message<Browse>,
    check_message<BrowseReply>,  check_message<ExportReply>,   check_message<RingProfile>,
    check_flush_stamps};

}  // namespace
}  // namespace kvferry::convergence

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  kvferry::fuzz::run_chosen_check(kvferry::convergence::kChecks, data, size);
  return 0;
}
