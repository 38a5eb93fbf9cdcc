#include "ring/service/store_scripts.h"

#include <memory>
#include <optional>

#include "core/call/client_rules.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/script_cache.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {

std::string_view store_script_command(const call::Origin& origin, const redis::Request& request,
                                      ScriptCatalog& scripts, std::string& scratch) {
  using redis::Id;
  const redis::CommandId id = request.command.id;
  const std::optional<redis::ScriptDigest> digest =
      id == Id::Evalsha || id == Id::EvalshaRo ? redis::ScriptDigest::parse(request.args[1])
                                               : std::nullopt;
  const std::shared_ptr<const std::string> body = digest ? scripts.find(*digest) : nullptr;
  scratch.clear();
  append_array_header(scratch, request.args.size() + 1);
  if (body != nullptr) {
    append_bulk(scratch, id == Id::Evalsha ? "EVAL" : "EVAL_RO");
    append_bulk(scratch, *body);
  }
  for (const std::string_view word : request.args.subspan(body != nullptr ? 2 : 0)) {
    append_bulk(scratch, word);
  }
  append_bulk(scratch, script::caller_word({.version = request.version,
                                            .has_sent_digest = body != nullptr,
                                            .rules = call::script_rules_of(origin)}));
  return scratch;
}

}  // namespace kvferry::convergence
