#include "ring/engine/ranges/log_transport.h"

#include <algorithm>
#include <utility>

#include "core/base/arrivals.h"
#include "ring/engine/ranges/excerpts.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/ports.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/status_exchange.h"
#include "ring/engine/state/validation.h"

namespace kvferry::convergence {

namespace {

/// The encoding buffer is freed instead of reused once a large value has grown it beyond this size.
constexpr std::size_t kFrameBytesKept = std::size_t{1} << 20;

/// Whether a node that relays `message` to another node must use its connection for requests
/// instead of its connection for small control messages. That is so if the message may be large, or
/// must not overtake an earlier message that may be large.
bool is_data(const log::Message& message) {
  const auto* const heartbeat = std::get_if<log::Heartbeat>(&message);
  return (heartbeat != nullptr && heartbeat->sent != 0) ||
         std::holds_alternative<log::Append>(message) ||
         std::holds_alternative<log::ShortAppend>(message) ||
         std::holds_alternative<log::Submission>(message) ||
         std::holds_alternative<log::Answer>(message) ||
         std::holds_alternative<log::Receipt>(message) ||
         std::holds_alternative<log::Turn>(message) ||
         std::holds_alternative<log::Withdrawal>(message);
}

bool has_sound_content(const log::Submission& submission) {
  if (submission.is_flush) {
    return !submission.is_read && !submission.is_compound && !submission.has_watched_keys;
  }
  const std::optional<RequestTraits> traits = examine(submission.requests);
  return traits && submission.flush_scope == log::kAllDatabases &&
         (traits->is_read || !submission.is_read) &&
         traits->is_compound == submission.is_compound &&
         traits->has_watched_keys == submission.has_watched_keys;
}

bool has_sound_content(const log::Append& append) {
  Effect effect;
  bool is_sound = true;
  const auto check = [&] {
    const bool has_valid_keys =
        effect.kind >= Effect::Kind::Update ? !effect.keys.empty() : effect.keys.size() == 1;
    is_sound = is_sound && effect.kind <= Effect::Kind::Opaque && has_valid_keys;
  };
  return std::ranges::all_of(append.entries, [&](const log::Entry& entry) {
    return for_each_in(entry.effects, effect, check) && is_sound;
  });
}

bool has_sound_content(const auto& /*message*/) {
  return true;
}

}  // namespace

std::optional<LogFrame> parse_log_frame(std::string_view payload) {
  Decoder decoder(payload);
  LogHeader header;
  std::optional<log::Message> message =
      decoder.get(header) ? log::parse_message(decoder.rest()) : std::nullopt;
  if (!message || !std::visit([](const auto& body) { return has_sound_content(body); }, *message)) {
    return std::nullopt;
  }
  return LogFrame{std::move(header), std::move(*message)};
}

LogTransport::LogTransport(NodeContext& node, const StatusExchange& status_exchange,
                           const LogDirectory& directory, ReplicaSide& replicas,
                           CoordinatorSide& coordinator)
    : node_(node),
      status_exchange_(status_exchange),
      directory_(directory),
      replicas_(replicas),
      coordinator_(coordinator) {}

bool LogTransport::is_prompt(NodeId id) const {
  const Peer* const peer = node_.peers.find(id);
  if (peer == nullptr || !peer->is_greeted || peer->compatibility == Compatibility::Outdated) {
    return false;
  }
  const base::Millis time_limit =
      peer->is_local ? node_.settings.log.election_timeout : node_.settings.status_interval;
  return !peer->asked_at || node_.environment.now() - *peer->asked_at <=
                                time_limit + node_.timeouts.pause_of(id, node_.environment.now());
}

std::vector<NodeId> LogTransport::unreached() const {
  return node_.status_schedule.is_sparse() ? unreached_ : find_unreached();
}

std::vector<NodeId> LogTransport::find_unreached() const {
  std::vector<NodeId> ids;
  std::ranges::copy_if(node_.roster.others(), std::back_inserter(ids),
                       [this](NodeId id) { return !is_prompt(id); });
  return ids;
}

bool LogTransport::is_reachable() const {
  return node_.roster.own().entry.member_state == MemberState::Member &&
         std::ranges::any_of(node_.roster.others(), [this](NodeId id) {
           const Peer* const peer = node_.peers.find(id);
           return peer != nullptr && peer->has_connected;
         });
}

bool LogTransport::reaches(NodeId relay, NodeId to) const {
  const NodeStatus* const status = node_.peers.status(relay);
  return status != nullptr && status->log && std::ranges::count(status->log->unreached, to) == 0;
}

/// Returns `to` itself, a member that can relay a message to it, or 0 if there is neither.
NodeId LogTransport::next_hop(NodeId to) const {
  if (is_prompt(to) && !suspected_until_.contains(to)) {
    return to;
  }
  NodeId hop = node_.peers.is_up(to) ? to : NodeId();
  for (const NodeId id : node_.roster.others()) {
    if (id != to && reaches(id, to) && is_prompt(id)) {
      hop = id;
      if (node_.peers.find(id)->is_local) {
        break;
      }
    }
  }
  return hop;
}

void LogTransport::send(const Stamp& ballot, NodeId to, const log::Message& message,
                        Channel channel) {
  LogHeader header{.sender = node_.self(), .receiver = to, .ballot = ballot};
  if (to == node_.self()) {
    local_.push_back({header, message});
    wake();
    return;
  }
  const NodeId hop = next_hop(to);
  node_.status_schedule.watch(hop);
  header.suspects_link = hop != to && !is_prompt(to);
  encode_frame(header, message);
  const auto* const submission = std::get_if<log::Submission>(&message);
  if ((hop == 0 || !node_.network.post(hop, channel, bytes_)) && submission != nullptr) {
    send(ballot, node_.self(),
         log::Answer{.number = submission->id.number, .kind = log::Answer::Kind::Refused});
  }
  trim_buffer();
}

void LogTransport::encode_frame(const LogHeader& header, const log::Message& message) {
  bytes_.clear();
  Encoder(bytes_).put(header);
  log::append_message(bytes_, message);
}

void LogTransport::trim_buffer() {
  if (bytes_.capacity() > kFrameBytesKept) {
    std::string().swap(bytes_);
  }
}

void LogTransport::send_through(const Stamp& ballot, NodeId relay,
                                std::span<const NodeId> receivers, const log::Message& message) {
  // Keep using the relay until its reply to this node's status message is this many status
  // intervals late. A late reply may only mean that the link is congested, and sending each
  // receiver its own copy of the message would congest the link further.
  constexpr int kLateIntervalsMax = 3;
  const base::SteadyTime now = node_.environment.now();
  const bool can_relay =
      node_.peers.is_up(relay) && now - node_.peers.find(relay)->asked_at.value_or(now) <=
                                      node_.settings.status_interval * kLateIntervalsMax;
  LogHeader header{.sender = node_.self(), .ballot = ballot};
  for (const NodeId to : receivers) {
    if (!can_relay || !reaches(relay, to)) {
      send(ballot, to, message);
    } else if (header.receiver == 0) {
      header.receiver = to;
    } else {
      header.more_receivers.push_back(to);
    }
  }
  if (header.receiver != 0) {
    node_.status_schedule.watch(relay);
    encode_frame(header, message);
    node_.network.post(relay, Channel::Requests, bytes_);
    trim_buffer();
  }
}

void LogTransport::pass_on(NodeId to, const log::Message& message, std::string_view payload) {
  if (is_prompt(to)) {
    node_.status_schedule.watch(to);
    node_.network.post(to, is_data(message) ? Channel::Requests : Channel::Control, payload);
  }
}

bool LogTransport::fan_out(LogFrame& frame) {
  std::vector<NodeId> receivers = std::exchange(frame.header.more_receivers, {});
  receivers.push_back(frame.header.receiver);
  for (const NodeId id : node_.roster.others()) {
    if (std::ranges::count(receivers, id) != 0) {
      frame.header.receiver = id;
      encode_frame(frame.header, frame.message);
      pass_on(id, frame.message, bytes_);
    }
  }
  trim_buffer();
  frame.header.receiver = node_.self();
  return std::ranges::count(receivers, node_.self()) != 0;
}

void LogTransport::on_post(std::string_view payload) {
  std::optional<LogFrame> frame = parse_log_frame(payload);
  if (!frame) {
    node_.messenger.report_malformed(MessageType::Log);
    return;
  }
  const LogHeader& header = frame->header;
  if (!header.more_receivers.empty() && !fan_out(*frame)) {
    return;
  }
  if (header.receiver != node_.self()) {
    pass_on(header.receiver, frame->message, payload);
  } else if (directory_.is_on() && node_.roster.find(header.sender) != nullptr) {
    if (header.suspects_link) {
      suspected_until_[header.sender] =
          node_.environment.now() + node_.settings.log.election_timeout;
    }
    if (!complete(*frame)) {
      return;
    }
    if (payload.size() >= base::kLargeMessageBytes &&
        std::holds_alternative<log::Submission>(frame->message)) {
      handle_large(payload.size(),
                   [this, held = std::move(*frame)]() mutable { deliver(std::move(held)); });
    } else {
      deliver(std::move(*frame));
    }
  }
}

bool LogTransport::complete(LogFrame& frame) {
  auto* const shortened = std::get_if<log::ShortAppend>(&frame.message);
  if (shortened == nullptr) {
    return true;
  }
  std::optional<log::Append> append =
      complete_append(std::move(*shortened), [&](const log::SubmissionId& id) {
        return id.coordinator == node_.self()
                   ? coordinator_.requests_of(frame.header.ballot, id.number)
                   : std::string_view();
      });
  if (!append || !has_sound_content(*append)) {
    return false;
  }
  frame.message = std::move(*append);
  return true;
}

/// Passes `frame` to this node's replica of the log, or to its coordinator, which submits clients'
/// requests to the logs. A message that was sent before the last FLUSHALL needs no special check.
/// Each FLUSHALL starts new logs, so the log id in such a message (`ballot`) matches no current
/// log.
void LogTransport::deliver(LogFrame frame) {
  const Stamp& ballot = frame.header.ballot;
  if (std::holds_alternative<log::Answer>(frame.message) ||
      std::holds_alternative<log::Receipt>(frame.message) ||
      std::holds_alternative<log::LeaderStatus>(frame.message)) {
    coordinator_.on_message(ballot, std::move(frame.message));
  } else if (const auto* const busy = std::get_if<log::Busy>(&frame.message)) {
    node_.timeouts.on_busy(frame.header.sender, base::Millis(busy->pause_ms),
                           node_.environment.now());
    if (busy->pause_ms != 0) {
      node_.network.excuse_silence(frame.header.sender);
    }
  } else if (const auto* const turn = std::get_if<log::Turn>(&frame.message)) {
    if (!coordinator_.on_turn(turn->ticket)) {
      send(ballot, frame.header.sender, log::Withdrawal{turn->ticket});
    }
  } else if (const auto* const withdrawal = std::get_if<log::Withdrawal>(&frame.message);
             withdrawal != nullptr && ballot == Stamp{}) {
    // A Withdrawal cancels a blocking command such as BLPOP. With a log's id (`ballot`) it is meant
    // for that log's leader. Without one, it concerns a command that the sender has forwarded to
    // this node, and that this node's coordinator is running.
    coordinator_.on_withdrawal(withdrawal->ticket);
  } else if (!replicas_.deliver(ballot, frame.header.sender, frame.message)) {
    if (const auto* const submission = std::get_if<log::Submission>(&frame.message)) {
      send(ballot, submission->id.coordinator,
           log::Answer{.number = submission->id.number, .kind = log::Answer::Kind::Refused});
    }
  }
}

void LogTransport::wake() {
  if (!std::exchange(is_awake_, true)) {
    node_.environment.after(base::Millis(0), [this] { pump(); });
  }
}

void LogTransport::pump() {
  coordinator_.pump();
  do {
    delivering_.swap(local_);
    for (LogFrame& frame : delivering_) {
      deliver(std::move(frame));
    }
    delivering_.clear();
    coordinator_.pump();
    // Let this node's replicas start store operations only after all messages that the node has
    // sent to itself are delivered. If an LPUSH has just woken a blocked BLPOP, the BLPOP's retry
    // can then join the same batch of store operations as the LPUSH.
    if (local_.empty()) {
      replicas_.pump();
      coordinator_.pump();
    }
  } while (!local_.empty());
  is_awake_ = false;
}

void LogTransport::step() {
  review_links();
  keep_ticking();
}

void LogTransport::review_links() {
  if (std::vector<NodeId> ids = find_unreached(); ids != unreached_) {
    unreached_ = std::move(ids);
    coordinator_.resend();
    node_.status_schedule.on_reach_changed();
  }
}

void LogTransport::keep_ticking() {
  if (!is_ticking_ &&
      (directory_.is_on() || node_.status_schedule.is_sparse() || !coordinator_.is_idle())) {
    is_ticking_ = true;
    node_.environment.after(node_.settings.log.repeat_interval, [this] { tick(); });
  }
}

void LogTransport::announce_busy(std::size_t bytes) {
  const std::optional<base::Millis> pause = node_.timeouts.review(bytes, node_.environment.now());
  for (const NodeId id : pause ? node_.roster.others() : std::span<const NodeId>()) {
    send({}, id, log::Busy{static_cast<std::uint32_t>(pause.value_or(base::Millis(0)).count())},
         Channel::Control);
  }
}

void LogTransport::handle_large(std::size_t bytes, base::Callback<void()> handle) {
  announce_busy(bytes);
  node_.environment.after(node_.settings.log.spare_interval, std::move(handle));
}

void LogTransport::tick() {
  is_ticking_ = false;
  announce_busy(node_.network.take_arriving_bytes());
  std::erase_if(suspected_until_,
                [this](const auto& one) { return one.second <= node_.environment.now(); });
  replicas_.tick();
  coordinator_.tick();
  // In a ring that is too large for all members to exchange a status message in each interval, this
  // timer rechecks which members are reachable only while some reply to a status message is late.
  // Only then can the mere passing of time make a member unreachable. Any other change of a
  // connection causes a call of step(), which rechecks too.
  if (!node_.status_schedule.is_sparse() || status_exchange_.has_late_exchange()) {
    review_links();
  }
  keep_ticking();
}

}  // namespace kvferry::convergence
