#include "ring/node/sentinel/sentinel_replies.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>
#include <vector>

#include "core/base/printable.h"
#include "core/base/text.h"

namespace kvferry::ring {
namespace {

using InstanceFields = std::vector<std::pair<std::string_view, std::string>>;

InstanceFields instance_fields(const SentinelView::Node& node, const convergence::HostPort& address,
                               std::string_view role) {
  return {{"name", fmt::format("{}:{}", address.host, address.port)},
          {"ip", address.host},
          {"port", std::to_string(address.port)},
          {"runid", node.id},
          {"flags", fmt::format("{}{}", role, node.is_serving ? "" : ",s_down,disconnected")}};
}

InstanceFields primary_fields(const SentinelView& view, const SentinelView::Node& node) {
  InstanceFields fields = instance_fields(node, node.ports.data, "master");
  fields.front().second = view.name;
  const std::string others = std::to_string(view.nodes.size() - 1);
  fields.insert(fields.end(), {{"role-reported", "master"},
                               {"config-epoch", "0"},
                               {"num-slaves", others},
                               {"num-other-sentinels", others},
                               {"quorum", std::to_string((view.nodes.size() / 2) + 1)}});
  return fields;
}

InstanceFields replica_fields(const SentinelView::Node& node,
                              const convergence::HostPort& primary) {
  InstanceFields fields = instance_fields(node, node.ports.data, "slave");
  fields.insert(fields.end(), {{"role-reported", "slave"},
                               {"master-link-status", node.is_serving ? "ok" : "err"},
                               {"master-host", primary.host},
                               {"master-port", std::to_string(primary.port)},
                               {"slave-priority", "100"},
                               {"slave-repl-offset", "0"}});
  return fields;
}

/// `verb` is "masters", "replicas" or "sentinels".
std::vector<InstanceFields> list_instances(std::string_view verb, const SentinelView& view) {
  std::vector<InstanceFields> all;
  for (const SentinelView::Node& node : view.nodes) {
    const bool is_primary = node.ports.data == view.primary;
    if (verb == "masters" && is_primary) {
      all.push_back(primary_fields(view, node));
    } else if (verb == "replicas" && view.primary && !is_primary) {
      all.push_back(replica_fields(node, *view.primary));
    } else if (verb == "sentinels" && !node.is_self) {
      all.push_back(instance_fields(node, node.ports.sentinel, "sentinel"));
    }
  }
  return all;
}

void write_instance(const InstanceFields& fields, resp::ReplyWriter& reply) {
  reply.map(fields.size());
  for (const auto& [name, value] : fields) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

/// Redis and Valkey have several names for some subcommands.
std::string usual_verb(std::string_view word) {
  std::string verb = base::lower_case(word);
  for (const auto& [other, usual] : {std::pair("slaves", "replicas"),
                                     {"primary", "master"},
                                     {"primaries", "masters"},
                                     {"get-primary-addr-by-name", "get-master-addr-by-name"}}) {
    if (verb == other) {
      return usual;
    }
  }
  return verb;
}

}  // namespace

void answer_sentinel(std::span<const std::string_view> words, const SentinelView& view,
                     resp::ReplyWriter& reply) {
  const std::string verb = usual_verb(words[1]);
  const bool asks_for_address = verb == "get-master-addr-by-name";
  const bool takes_name =
      asks_for_address || verb == "master" || verb == "replicas" || verb == "sentinels";
  if (!takes_name && verb != "masters") {
    reply.error(
        fmt::format("ERR unknown subcommand '{}'; a ring needs no configuration or failover here, "
                    "see kvferry ring status",
                    base::printable(verb)));
  } else if (words.size() != (takes_name ? 3U : 2U)) {
    reply.error(fmt::format("ERR wrong number of arguments for 'sentinel|{}' command", verb));
  } else if (asks_for_address && (words[2] != view.name || !view.primary)) {
    reply.null_array();
  } else if (asks_for_address) {
    reply.array(2);
    reply.bulk(view.primary->host);
    reply.bulk(std::to_string(view.primary->port));
  } else if (takes_name && (words[2] != view.name || (verb == "master" && !view.primary))) {
    reply.error("ERR No such master with that name");
  } else if (verb == "master") {
    write_instance(list_instances("masters", view).at(0), reply);
  } else {
    const std::vector<InstanceFields> all = list_instances(verb, view);
    reply.array(all.size());
    for (const InstanceFields& fields : all) {
      write_instance(fields, reply);
    }
  }
}

std::string sentinel_info(const SentinelView& view) {
  std::string text = fmt::format(
      "# Server\r\nredis_version:{}\r\nredis_mode:sentinel\r\n\r\n# "
      "Sentinel\r\nsentinel_masters:{}\r\nsentinel_tilt:0\r\n",
      kSentinelVersion, view.primary ? 1 : 0);
  if (view.primary) {
    text += fmt::format("master0:name={},status=ok,address={}:{},slaves={},sentinels={}\r\n",
                        view.name, view.primary->host, view.primary->port, view.nodes.size() - 1,
                        view.nodes.size());
  }
  return text;
}

}  // namespace kvferry::ring
