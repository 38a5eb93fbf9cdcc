#include "ring/engine/state/operation.h"

#include "ring/model/batch.h"
#include "ring/model/compound.h"

namespace kvferry::convergence {

void add_request(RequestBatch& batch, const LogRequest& request) {
  Encoder(batch.requests).put(request);
  const RequestTraits traits = examine(request).value_or(RequestTraits{});
  std::uint32_t& writes =
      request.kind == LogRequest::Kind::Overwrite ? batch.overwrites : batch.updates;
  ++(traits.is_read ? batch.reads : writes);
  batch.is_compound = batch.is_compound || traits.is_compound;
}

std::vector<OperationResult> unpack_results(const BatchResult& result) {
  std::vector<OperationResult> results;
  std::string reply;
  for_each_in(result.replies, reply, [&] {
    results.push_back(
        {result.outcomes.empty() ? Outcome::Done : result.outcomes[results.size()], reply});
  });
  return results;
}

}  // namespace kvferry::convergence
