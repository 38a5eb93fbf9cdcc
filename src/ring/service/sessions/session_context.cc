#include "ring/service/sessions/session_context.h"

#include <algorithm>

#include "ring/dynomite/failure.h"
#include "ring/model/compound.h"
#include "ring/model/key_name.h"
#include "ring/service/keyspace_requests.h"

namespace kvferry::convergence {

std::string_view SessionContext::place(std::span<const std::string_view> names,
                                       const Requester& requester, bool is_read,
                                       RequestBatcher::Options& options) const {
  options.level = ring::Consistency::DcOne;
  for (const std::string_view& name : names) {
    const auto [group, bucket, levels] = host.coordinator().destination_of(
        plain_key_of(name), requester.client_id, requester.wanted);
    if (&name != names.data() && group != options.range) {
      return ring::kApartRangesText;
    }
    if (!host.engine_path().may_log(bucket)) {
      return "ERR kvferry: transactions and blocking commands cannot use a key whose bucket type "
             "has fewer replicas or its own `ordering_datacenter`";
    }
    if (const auto error = database_refusal(routing, database_of(name)); !error.empty()) {
      return error;
    }
    options.range = group;
    options.level = std::max(options.level, is_read ? levels.read : levels.write);
  }
  return {};
}

void SessionContext::send(call::Call& call, const LogRequest& request,
                          const Requester& requester) const {
  std::string bytes = encode(request);
  const std::size_t size = bytes.size();
  order.run_batched(call, size, [this, &call, requester, bytes = std::move(bytes)] {
    LogRequest kept;
    decode(bytes, kept);
    RequestBatcher::Options options{.traits = examine(kept).value_or(RequestTraits{})};
    const std::string_view error = place(kept.keys, requester, options.traits.is_read, options);
    if (error.empty()) {
      hub.split_samples().note(SplitSample::Kind::Transaction, host.coordinator().ring(), kept.keys,
                               loop.now());
      batcher.add(call, kept, options);
    } else {
      ring::reject_redis(call, error);
    }
  });
}

}  // namespace kvferry::convergence
