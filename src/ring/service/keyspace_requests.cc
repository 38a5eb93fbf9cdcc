#include "ring/service/keyspace_requests.h"

#include <algorithm>
#include <string>

#include "core/base/number_text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/store_errors.h"
#include "ring/engine/state/engine_dependencies.h"
#include "ring/engine/state/operation.h"
#include "ring/service/redis_operation.h"

namespace kvferry::convergence {
namespace {

std::optional<KeyQuery> one_page(KeyQuery::Kind kind, const redis::Request& request) {
  KeyQuery query{.kind = kind, .database = request.database};
  const std::size_t at = query.cursor_at();
  if (at >= request.args.size() || !base::read_number(request.args[at], query.cursor)) {
    return std::nullopt;
  }
  query.words.assign(request.args.begin(), request.args.end());
  query.words.erase(query.words.begin() + static_cast<std::ptrdiff_t>(at));
  return query;
}

}  // namespace

std::string_view database_refusal(const DatabaseLimits& limits, std::uint32_t database) {
  if (database == 0) {
    return {};
  }
  if (limits.count == 0) {
    return redis::kOnlyFirstDatabaseError;
  }
  if (std::ranges::count(limits.reserved, database) != 0) {
    return "ERR kvferry: this database is the ring's version_db; select another one";
  }
  return database < limits.count ? ""
                                 : "ERR DB index is out of range: a store of the ring lacks this "
                                   "database; select a lower one";
}

std::string_view database_refusal(const Routing& routing, std::uint32_t database) {
  const bool is_starting = routing.phase < Phase::Enforced || !routing.is_store_ready;
  if (database != 0 && routing.databases.count == 0 && is_starting) {
    return "LOADING this ring node does not know the ring's databases yet; try again, and see "
           "`kvferry ring status`";
  }
  return database_refusal(routing.databases, database);
}

std::optional<KeyQuery> key_query_of(const redis::Request& request) {
  using enum KeyQuery::Kind;
  using redis::Id;
  const redis::CommandId id = request.command.id;
  if (id == Id::Scan || id == Id::Hscan || id == Id::Sscan || id == Id::Zscan) {
    return one_page(id == Id::Scan ? Scan : Elements, request);
  }
  if (id == Id::Keys && request.args.size() == 2) {
    return whole_walk(Keys, request.database, request.args[1]);
  }
  if ((id == Id::Dbsize || id == Id::Randomkey) && request.args.size() == 1) {
    return whole_walk(id == Id::Dbsize ? Count : Random, request.database);
  }
  if (id == Id::Flushdb && is_flush(request)) {
    return whole_walk(Flush, request.database);
  }
  return std::nullopt;
}

}  // namespace kvferry::convergence
