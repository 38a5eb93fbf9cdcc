// The check that requests are strictly serializable.
//
// Stores report each time that they execute a request, whether or not that execution lasts. The
// check searches for one order of the requests in which
//
// - each answered request appears once, as an execution that gave the client's reply,
// - a request with an unknown outcome appears at most once, and a refused one never,
// - each execution finds its keys as the executions before it have left them, and
// - a request that ended before another one began comes first.
//
// Such an order is a run of one server. Values are almost unique, so the search hardly branches,
// however many outcomes are unknown. A key may be found absent from kStoreClockErrorMax before its
// expiry time.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/convergence/history.h"

namespace kvferry::convergence::sim {

struct SerialRequest {
  Command command{};
  History::Moment began = 0;
  History::Moment ended = History::kNever;  // It stays so if the outcome is unknown.
  std::vector<const Execution*> executions{};
};

/// `requests` are in the order in which they began, and `baselines` has the first value of each of
/// their keys. Returns a description of the anomaly, or an empty string.
std::string find_serial_anomaly(std::span<const SerialRequest> requests,
                                const std::map<std::string, Elements>& baselines);

}  // namespace kvferry::convergence::sim
