#include "server/cli/copy/same_data.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <random>
#include <string_view>
#include <thread>
#include <vector>

#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/resp_text.h"

namespace kvferry::cli {
namespace {

/// A pool sends each channel to one of its servers, so a probe uses this many to reach them all.
constexpr unsigned kProbeChannels = 64;
/// A message gets this long to travel from a primary to its replica.
constexpr base::Millis kProbeMessageWait{300};

/// A backend may belong to another listener, so the probe decides about it. The probe can miss a
/// replica, which receives its messages late, so a replica's history is compared with every server.
bool share_a_server(const SurveyedServers& source, const SurveyedServers& target) {
  return std::ranges::any_of(source, [&](const auto& named) {
    const ServerFacts& one = named.second;
    return std::ranges::any_of(target, [&](const auto& other_named) {
      const ServerFacts& other = other_named.second;
      const bool shares_history = !one.history.empty() && one.history == other.history;
      if (one.is_backend || other.is_backend) {
        return one.is_replica && shares_history;
      }
      return one.run == other.run || shares_history;
    });
  });
}

/// Subscribes to random channels on one side, and looks for them on the other.
class ChannelProbe {
 public:
  explicit ChannelProbe(Side& home) : subscriber_(home.open_connection(0)) {
    std::random_device random;
    const std::string id = fmt::format("{:08x}{:08x}", random(), random());
    for (unsigned i = 0; i < kProbeChannels; ++i) {
      channels_.push_back(fmt::format("{}:kvferry:copy:{}", i, id));
      convergence::append_command(subscriber_.output(), {"SUBSCRIBE", channels_.back()});
    }
    for (unsigned i = 0; i < kProbeChannels; ++i) {
      is_subscribed_ &= subscriber_.receive().starts_with('*');
    }
    if (!subscriber_.is_sound()) {
      home.fail(SideFailure::Temporary, subscriber_.error());
    }
  }

  /// Returns nothing if a side refuses its command.
  std::optional<bool> is_counted_by(Side& other) const {
    if (!is_subscribed_) {
      return std::nullopt;
    }
    std::vector<std::string_view> command = {"PUBSUB", "NUMSUB"};
    command.insert(command.end(), channels_.begin(), channels_.end());
    for (std::size_t node = 0; node < other.node_count(); ++node) {
      const std::string reply = other.call(node, command);
      std::vector<std::string_view> counts;  // Each stands behind its channel.
      if (!resp::split_array(reply, counts)) {
        if (!is_permanent_error(reply)) {
          other.reject("PUBSUB NUMSUB", reply);
        }
        return std::nullopt;
      }
      if (std::ranges::any_of(counts, [](auto count) { return resp::integer_of(count) > 0; })) {
        return true;
      }
    }
    return false;
  }

  /// A primary does not count the subscribers of its replicas, but its messages reach them.
  bool receives_from(Side& other) {
    CommandBatch batch;
    for (const std::string& channel : channels_) {
      batch.add(channel, {"PUBLISH", channel, ""});
    }
    other.exchange(batch);
    if (batch.answer(batch.size() - 1).reply.empty()) {
      other.reject("PUBLISH", "");
    }
    std::this_thread::sleep_for(kProbeMessageWait);
    return is_subscribed_ && subscriber_.has_input();
  }

 private:
  RedisConnection subscriber_;
  std::vector<std::string> channels_;
  bool is_subscribed_ = true;
};

}  // namespace

std::string find_shared_data(Side& source, const Survey& of_source, Side& target,
                             const Survey& of_target) {
  constexpr const char* kShared =
      "the source and the target are the same data, or share a server, a ring or a primary";
  if (host_and_port(source.url()) == host_and_port(target.url()) ||
      share_a_server(of_source.servers, of_target.servers)) {
    return kShared;
  }
  if (!source.is_kvferry() && !target.is_kvferry()) {
    return {};
  }
  ChannelProbe on_source(source);
  const std::optional<bool> forth = on_source.is_counted_by(target);
  const std::optional<bool> back = ChannelProbe(target).is_counted_by(source);
  if (forth.value_or(false) || back.value_or(false)) {
    return kShared;
  }
  if (of_target.keys.empty()) {
    return {};  // An empty target cannot be the primary of a source that has keys.
  }
  if (!forth && !back) {
    return "cannot tell whether the source and the target are the same data; allow SUBSCRIBE to "
           "all channels for the target's user, and PUBSUB NUMSUB for the source's";
  }
  return on_source.receives_from(target) ? kShared : "";
}

}  // namespace kvferry::cli
