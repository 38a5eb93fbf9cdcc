#include "server/cli/resize/obstacles.h"

#include <cstdint>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <tuple>

#include "core/base/resources/size_text.h"
#include "core/request/route_reply.h"

namespace kvferry::cli {

std::string find_lack_of_room(const route::KeyCounts& counts, const ServerSurvey& survey) {
  std::map<std::string, std::uint64_t> arriving;
  for (const auto& [ends, flow] : counts.flows) {
    arriving[ends.second] += flow.bytes;
  }
  std::string lines;
  for (const auto& [identity, server] : survey.servers) {
    if (const std::uint64_t room = server.facts.room_bytes.value_or(UINT64_MAX);
        arriving[identity] > room) {
      lines += fmt::format(
          "server {} would get keys of {}, and has room for {}; raise its memory limit, or keep "
          "more servers\n",
          server.label, base::size_text(arriving[identity]), base::size_text(room));
    }
  }
  return lines;
}

std::string find_oversized_keys(const route::KeyCounts& counts, const ServerSurvey& survey) {
  std::string lines;
  for (const auto& [ends, flow] : counts.flows) {
    const auto from = survey.servers.find(ends.first);
    const auto to = survey.servers.find(ends.second);
    if (from == survey.servers.end() || to == survey.servers.end()) {
      continue;
    }
    const std::optional<std::uint64_t> item_max = to->second.item_bytes_max;
    if (const std::uint64_t limit = item_max.value_or(request::kRedisReplyBytesMax);
        flow.largest_bytes > limit) {
      lines += fmt::format(
          "server {} has a key of {}, and only {} can move to server {}; {}\n", from->second.label,
          base::size_text(flow.largest_bytes), base::size_text(limit), to->second.label,
          item_max ? "raise that server's item size with -I"
                   : "find it with `redis-cli --memkeys`, and shrink or delete it");
    }
  }
  return lines;
}

std::string find_unreadable_dumps(const route::KeyCounts& counts, const ServerSurvey& survey,
                                  MoveDirection direction) {
  const bool is_back = direction == MoveDirection::Back;
  for (const auto& [reader, server] : survey.servers) {
    for (const auto& [writer, answer] : server.unreadable) {
      const auto& [from, to] = is_back ? std::tie(reader, writer) : std::tie(writer, reader);
      if (!survey.servers.contains(writer)) {
        continue;
      }
      const ResizedServer& source = survey.servers.at(from);
      const ResizedServer& target = survey.servers.at(to);
      // Most changes move no key between two servers that stay.
      const bool both_stay = source.is_new && target.is_old;
      if (source.is_old && target.is_new && (!both_stay || counts.flows.contains({from, to}))) {
        return fmt::format(
            "server {} cannot take the keys of server {}, because {}; {}\n", server.label,
            survey.servers.at(writer).label, answer,
            is_back ? "the resize could therefore not be undone"
                    : "give both the same version, or move the pool with `kvferry copy`");
      }
    }
  }
  return {};
}

}  // namespace kvferry::cli
