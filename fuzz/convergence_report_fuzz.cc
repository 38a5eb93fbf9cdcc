// The body of GET /convergence: a report that was accepted is written as text that reads back as
// the same report.
#include <optional>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "ring/node/convergence_json.h"

namespace {

/// Returns an empty string if `body` holds no report.
std::string rewritten(std::string_view body) {
  const auto parsed = kvferry::ring::parse_report_json(body);
  if (!parsed) {
    return {};
  }
  const std::optional<kvferry::convergence::Report>& report = *parsed;
  return report ? kvferry::ring::compose_report_json(*report) : std::string();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string once = rewritten({reinterpret_cast<const char*>(data), size});
  kvferry::fuzz::require(rewritten(once) == once);
  return 0;
}
