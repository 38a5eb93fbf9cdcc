// mcrouter's JSON: any text gives a model or errors that name a line, and the YAML that is written
// for a model gives the same model, unless it has cache levels without a limit.
#include <cstddef>
#include <cstdint>
#include <string>

#include "config/mcrouter/loader.h"
#include "config/show.h"
#include "core/base/check.h"

namespace {

bool has_unlimited_levels(const kvferry::config::Model& model) {
  bool has_one = false;
  for (const kvferry::config::RouteConfig& entry : model.process.routes) {
    kvferry::route::for_each_route(entry.spec, [&has_one](const kvferry::route::RouteSpec& spec) {
      has_one = has_one || (spec.kind == kvferry::route::RouteKind::Levels &&
                            (spec.fill.ttl_max == 0 || spec.fill.miss_ttl == 0U));
    });
  }
  return has_one;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace config = kvferry::config;
  const config::Loaded loaded = kvferry::mcrouter::load_text(
      {"t.json", std::string(reinterpret_cast<const char*>(data), size)});
  bool has_error = false;
  for (const config::Problem& problem : loaded.problems) {
    const bool is_error = problem.severity == config::Severity::Error;
    has_error = has_error || is_error;
    KVF_CHECK(!is_error || problem.where.line > 0);
    KVF_CHECK(!problem.message.empty() && !config::to_text(problem).empty());
  }
  KVF_CHECK(loaded.model.has_value() != has_error);
  if (loaded.model) {
    const std::string yaml = config::to_yaml(*loaded.model, config::YamlForm::Changes);
    KVF_CHECK(yaml.size() > config::kFileBytesMax ||
              config::load_text("t.yml", yaml).model ==
                  (has_unlimited_levels(*loaded.model) ? std::nullopt : loaded.model));
  }
  return 0;
}
