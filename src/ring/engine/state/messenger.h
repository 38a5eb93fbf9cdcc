// Messenger: sends typed requests to ring members, this node included, and decodes theirs.
//
// Threads: one.
// Lifetime: The Node owns it. Destroying the engine drops outstanding callbacks without calling
//           them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "core/base/callback.h"
#include "core/base/log.h"
#include "ring/engine/engine.h"
#include "ring/members/ports.h"
#include "ring/model/backup.h"
#include "ring/model/codec.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

/// Receives a reply, which it may move from, or null for a refusal.
template <typename Reply>
using Respond = base::Callback<void(Reply*)>;

class Messenger {
 public:
  Messenger(Node& node, NodeId self) : node_(node), self_(self) {}

  /// Calls `on_reply(Reply*)` exactly once, possibly before this returns, with null if there is no
  /// reply. A second parameter, if it has one, tells whether the request may have been executed.
  /// The reply is valid only during `on_reply`.
  template <typename Request, typename OnReply>
  void call(NodeId peer, const Request& request, OnReply on_reply) {
    using Reply = typename Request::Reply;
    if (peer == self_) {
      serve(self_, request, [on_reply = std::move(on_reply)](Reply* reply) mutable {
        deliver(on_reply, reply, false);
      });
    } else if (!may_send(peer, Request::kType)) {
      deliver<OnReply, Reply>(on_reply, nullptr, false);
    } else {
      transmit(peer, Request::kType, compose(request_bytes_, request),
               [this, peer,
                on_reply = std::move(on_reply)](std::optional<std::string_view> payload) mutable {
                 note_end(peer, Request::kType, payload.has_value());
                 Reply reply;
                 const bool has_reply =
                     payload && take_reply(peer, Request::kType, *payload, reply);
                 deliver(on_reply, has_reply ? &reply : nullptr, !payload || !payload->empty());
               });
    }
  }

  /// Sends a Hello on any link. Without a valid reply, it also closes the connection.
  void greet(NodeId link, const members::Hello& hello,
             base::Callback<void(members::HelloResult)> done);

  /// Decodes and serves a peer's request. `respond` runs once, possibly before this returns.
  void on_request(MessageType type, std::string_view payload, Engine::Responder respond);
  void report_malformed(MessageType type, std::string_view problem = {});
  /// How long `peer` may take to reply to a request of this type.
  base::Millis timeout_of(NodeId peer, MessageType type) const;

 private:
  template <typename OnReply, typename Reply>
  static void deliver(OnReply& on_reply, Reply* reply, bool may_have_run) {
    if constexpr (std::is_invocable_v<OnReply&, Reply*, bool>) {
      on_reply(reply, may_have_run);
    } else {
      on_reply(reply);
    }
  }

  template <typename Message>
  std::string_view compose(std::string& bytes, const Message& message) {
    begin_message(bytes);
    Encoder(bytes).put(message);
    return bytes;
  }

  template <typename Reply>
  bool take_reply(NodeId peer, MessageType type, std::string_view payload, Reply& reply) {
    if (!open_reply(peer, type, payload)) {
      return false;
    }
    const bool is_sound = decode(payload, reply);
    if (!is_sound) {
      report_malformed(type);
    }
    return is_sound;
  }

  template <typename Request>
  void dispatch(NodeId sender, std::string_view body, Engine::Responder respond);

  std::string compose_hello(const members::Hello& hello) const;
  std::optional<members::Hello> take_hello(std::string_view body);
  bool may_send(NodeId peer, MessageType type) const;
  void begin_message(std::string& bytes) const;
  void transmit(NodeId peer, MessageType type, std::string_view payload,
                Network::ReplyHandler on_reply);
  void note_end(NodeId peer, MessageType type, bool has_replied);
  /// Checks the envelope, and removes it from `payload`.
  bool open_reply(NodeId peer, MessageType type, std::string_view& payload);
  bool accepts_epoch(MessageType type, const Envelope& envelope);
  void count_bytes(MessageType type, std::size_t bytes);

  void serve(NodeId sender, Status request, Respond<Status> respond);
  void serve(NodeId sender, Put request, Respond<PutReply> respond);
  void serve(NodeId sender, Read request, Respond<ReadReply> respond);
  void serve(NodeId sender, Submit request, Respond<SubmitReply> respond);
  void serve(NodeId sender, Prepare request, Respond<PrepareReply> respond);
  void serve(NodeId sender, Accept request, Respond<AcceptReply> respond);
  void serve(NodeId sender, Fetch request, Respond<FetchReply> respond);
  void serve(NodeId sender, Hint request, Respond<HintReply> respond);
  void serve(NodeId sender, Purge request, Respond<PurgeReply> respond);
  void serve(NodeId sender, const Digests& request, Respond<DigestsReply> respond);
  void serve(NodeId sender, const List& request, Respond<ListReply> respond);
  void serve(NodeId sender, const Inspect& request, Respond<InspectReply> respond);
  void serve(NodeId sender, const Flush& request, Respond<FlushReply> respond);
  void serve(NodeId sender, Survey request, Respond<SurveyReply> respond);
  void serve(NodeId sender, const Forward& request, Respond<ForwardReply> respond);
  void serve(NodeId sender, Browse request, Respond<BrowseReply> respond);
  void serve(NodeId sender, const Export& request, Respond<ExportReply> respond);
  void serve(NodeId sender, const Describe& request, Respond<MemberProfile> respond);
  void serve(NodeId sender, const members::Proposal& request,
             Respond<members::ProposalReply> respond);

  Node& node_;
  NodeId self_;
  std::string request_bytes_;
  std::string reply_bytes_;
  base::LogThrottle malformed_throttle_;
};

}  // namespace kvferry::convergence
