#include "proxy/route/traits/route_table.h"

#include <algorithm>
#include <array>
#include <bit>
#include <fmt/format.h>
#include <map>

#include "core/base/check.h"
#include "proxy/route/route_spec.h"

namespace kvferry::route {
namespace {

constexpr std::array<TraitColumn, kRequestTraits> kColumns = {{
    {"chance",
     "Writes whose result depends on chance or the clock: `SPOP`, `XADD`, `XTRIM`, "
     "`XREADGROUP`, `XCLAIM` and `XAUTOCLAIM`",
     "its result depends on chance or the clock"},
    {"blocking", "`BLPOP`, `XREAD` with `BLOCK`, `WAIT` and the other commands that wait",
     "it blocks"},
    {"watch", "`WATCH` and its transaction", "it needs a connection to one server"},
    {"cursor", "`SCAN`, `HSCAN`, `SSCAN` and `ZSCAN`", "its cursor belongs to one server"},
    {"script", "`EVAL`, `EVALSHA`, `FCALL`, `SCRIPT` and `FUNCTION`",
     "it needs a script, whose commands the route cannot see"},
    {"CAS", "memcached's `gets`, `gats`, `cas`, and the meta flags `c` and `C`",
     "its CAS value belongs to one server"},
    {"names", "Commands whose reply names keys, such as `BLPOP`, `LMPOP` and `XREAD`",
     "its reply names keys"},
    {"hidden keys", "`SORT` with a pattern, and a script that declares no key",
     "it can use keys that it does not name"},
    {"database", "`MOVE`, `COPY` with `DB`, and `SELECT` inside a transaction",
     "it reaches another database"},
    {"listing", "`KEYS` and `SCAN`", "it would not list exactly the keys that reads find"},
    {"census", "`DBSIZE` and `RANDOMKEY`", "it would not cover exactly the keys that reads find"},
    {"flush", "`FLUSHDB` and `FLUSHALL`", "it would not delete exactly the keys that reads find"},
    {"channel", "Publish/subscribe", "it uses a channel"},
    {"no key", "Other commands without a key, such as `LASTSAVE`", "it has no key"},
}};

bool has_several_children(const RouteSpec& spec) {
  return spec.children.size() > 1;
}

/// Returns whether two children lead to one pool, other than by both being just that pool.
bool shares_pool(const RouteSpec& spec) {
  std::map<std::string_view, const RouteSpec*> owners;
  bool is_shared = false;
  for (const RouteSpec& child : spec.children) {
    for_each_route(child, [&](const RouteSpec& each) {
      if (each.kind == RouteKind::Pool) {
        const RouteSpec* const owner = owners.emplace(each.pool_name, &child).first->second;
        is_shared =
            is_shared || (owner != &child && (owner->kind != RouteKind::Pool || &each != &child));
      }
    });
  }
  return is_shared;
}

bool looks_further(const RouteSpec& spec) {
  return spec.goes_on_after_miss;
}

bool writes_only_first(const RouteSpec& spec) {
  return !spec.fill.invalidates;
}

bool confines(const RouteSpec& spec) {
  const RenameSpec& rename = spec.rename;
  return (rename.old_prefix.empty() || rename.is_selected_by_prefix) &&
         !rename.new_prefix.empty() && rename.new_prefix != rename.old_prefix;
}

bool is_untrusted(const RouteSpec& spec) {
  return !spec.trusts_scripts && !spec.fill.moves;
}

bool confines_untrusted(const RouteSpec& spec) {
  return confines(spec) && is_untrusted(spec);
}

// The first row that applies counts. The columns are:
//
//   chance, blocking, watch, cursor, script, CAS, names, hidden keys, database, listing, census,
//   flush, channel, no key
using enum RouteKind;
constexpr std::string_view kWithMiss = "with `miss: true`";
constexpr std::string_view kUseScan = "use SCAN, and UNLINK to delete the keys";
constexpr std::string_view kTrustScripts =
    "if its scripts use only the keys that they get in KEYS, give the route 'scripts: trusted'";
// clang-format off
constexpr RouteRow kRows[] = {
    {Prefixes,     "map",         ".......x.xxR.R", shares_pool, "whose routes share a pool"},
    {Prefixes,     "map",         "...R...x.RRR.R", has_several_children, "with several routes"},
    {Prefixes,     "map",         ".............."},
    {Direct,       "direct",      ".............."},
    {Commands,     "commands",    ".............."},
    {ReadWrite,    "readwrite",   ".....R........"},
    {RateLimit,    "ratelim",     ".............."},
    {NearCache,    "nearcache",   ".............."},
    {Null,         "null",        ".xx..........."},
    {Error,        "error",       ".xx..........."},
    {Random,       "random",      ".1111.......1."},
    {Failover,     "failover",    ".xx1...xxxxx..", looks_further, kWithMiss},
    {Failover,     "failover",    "...1.........."},
    {ZoneFailover, "zfailover",   "1xx1...xxxxx..", looks_further, kWithMiss},
    {ZoneFailover, "zfailover",   "1111.........."},
    {AllFastest,   "allfastest",  "11111R.xxxx.11", looks_further, kWithMiss},
    {AllFastest,   "allfastest",  "11111R.xx11.11"},
    {AllSync,      "allsync",     "11111R.xx11.11"},
    {AllFirst,     "allfirst",    "11111R.xx11.11"},
    {AllMajority,  "allmajority", "11111R.xx11.11"},
    {AllAsync,     "allasync",    "1xx11R.xx11.11"},
    {Split,        "split",       ".111.R........"},
    {Rename,       "rename",      "....x.RR.RxxR.", confines_untrusted,
     "that gives every key a prefix, without `scripts: trusted`", kUseScan},
    {Rename,       "rename",      "......RR.RxxR.", confines, "that gives every key a prefix", kUseScan},
    {Rename,       "rename",      "......RR.R..R."},
    {Ttl,          "ttl",         ".......xx....."},
    {WarmUp,       "warmup",      ".x..x..xxxxx..", is_untrusted, "without `scripts: trusted`"},
    {WarmUp,       "warmup",      ".x.....xxxxx.."},
    {Levels,       "levels",      ".x.....xxxxx..", writes_only_first, "with `invalidate: false`"},
    {Levels,       "levels",      ".x.....xx..x.."},
    {Migrate,      "migrate",     "...R...x.RRR.R"},
    {Bridge,       "bridge",      "xxxxxRxxxxxxxx"},
    {Coalesce,     "coalesce",    "-----.--------"},
    {Chunks,       "chunks",      "-----R--------"},
    {Hash,         "hash",        "-----.--------"},
    {Regions,      "regions",     "-----.--------"},
};
// clang-format on
static_assert(std::ranges::all_of(kRows, [](const RouteRow& row) {
  return row.handlings.size() == kRequestTraits &&
         row.handlings.find_first_not_of("x.1R-") == std::string_view::npos;
}));

// The routes of `kvferry pool resize` are in no file, and so not in the manual's table. A proxy
// with `on_return: flush` would otherwise take the command for one server, and empty all.
constexpr RouteRow kResizeRow{.kind = Resize,
                              .name = "resize",
                              .handlings = "...........x..",
                              .advice = "wait until the pool's resize has ended"};
constexpr RouteRow kMovingRow{
    .kind = Resize, .name = "resize", .handlings = ".......xxxxx..", .advice = kResizeRow.advice};

constexpr RouteRow kMissingRow{.name = "unlisted", .handlings = {}};

}  // namespace

std::span<const RouteRow> route_rows() noexcept {
  return kRows;
}

std::span<const TraitColumn> trait_columns() noexcept {
  return kColumns;
}

const RouteRow& row_of(const RouteSpec& spec) noexcept {
  if (spec.kind == Resize || spec.fill.moves) {
    return spec.fill.moves ? kMovingRow : kResizeRow;
  }
  const auto* const found = std::ranges::find_if(kRows, [&spec](const RouteRow& row) {
    return row.kind == spec.kind && (row.applies == nullptr || row.applies(spec));
  });
  return found == std::end(kRows) ? kMissingRow : *found;
}

bool is_route_refusal(std::string_view reply) noexcept {
  return reply.starts_with("-ERR kvferry: the ") &&
         reply.find(" refuses '") != std::string_view::npos;
}

const RouteRow& passing_row() noexcept {
  return *std::ranges::find(kRows, Direct, &RouteRow::kind);
}

std::string refusal_text(const RouteRow& row, std::string_view command, std::string_view reason) {
  return fmt::format("ERR kvferry: the {}{} refuses '{}', because {}", row.name,
                     row.kind == Resize ? "" : " route", command, reason);
}

std::string refusal_text(const RouteRow& row, std::string_view command, RequestTraits refused) {
  KVF_CHECK(refused != 0);
  const TraitColumn& column = kColumns.at(static_cast<std::size_t>(std::countr_zero(refused)));
  const bool lacks_trust = refused == bit_of(RequestTrait::Script) && row.kind != Bridge;
  return refusal_text(
      row, command, fmt::format("{}; {}", column.reason, lacks_trust ? kTrustScripts : row.advice));
}

}  // namespace kvferry::route
