#include "ring/engine/peer_requests.h"

#include <optional>
#include <utility>

#include "ring/engine/backup/ring_profile.h"
#include "ring/engine/keyspace/flush_poll.h"
#include "ring/engine/node.h"
#include "ring/engine/repair/fetch_service.h"
#include "ring/engine/repair/fetcher.h"
#include "ring/engine/repair/round.h"

namespace kvferry::convergence {
namespace {

class PeerRequests final : public RequestHandler {
 public:
  explicit PeerRequests(Node& node) noexcept : node_(node) {}

  members::Hello greet(const members::Hello& hello) override {
    return node_.context.members.on_hello(hello);
  }
  void serve(NodeId sender, Status request, Respond<Status> respond) override {
    std::optional<Status> reply = node_.status_exchange.on_status(sender, std::move(request));
    respond(reply ? &*reply : nullptr);
  }

  void serve(NodeId /*sender*/, Put request, Respond<PutReply> respond) override {
    node_.follower.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, Read request, Respond<ReadReply> respond) override {
    node_.follower.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, Submit request, Respond<SubmitReply> respond) override {
    const Range* const range = node_.proposer.leadable_range(request);
    if (range != nullptr && node_.dispatcher.belongs_in_log(request, *range)) {
      node_.dispatcher.pass_to_log(request, std::move(respond));
    } else {
      node_.proposer.submit(std::move(request), std::move(respond));
    }
  }

  void serve(NodeId /*sender*/, Prepare request, Respond<PrepareReply> respond) override {
    node_.follower.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId sender, Accept request, Respond<AcceptReply> respond) override {
    node_.follower.serve(sender, std::move(request), std::move(respond));
  }

  void serve(NodeId sender, Fetch request, Respond<FetchReply> respond) override {
    serve_fetch(node_.context, {node_.replica, node_.logs, node_.snapshots}, sender,
                std::move(request), std::move(respond));
  }

  void serve(NodeId sender, Hint request, Respond<HintReply> respond) override {
    if (!node_.context.state.is_ready()) {
      respond(nullptr);
      return;
    }
    node_.puller.catch_up(std::move(request.records), sender, request.cause,
                          [respond = std::move(respond)](bool has_all) mutable {
                            HintReply reply{.has_all = has_all};
                            respond(&reply);
                          });
  }

  void serve(NodeId /*sender*/, Purge request, Respond<PurgeReply> respond) override {
    node_.sweeper.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId sender, const Digests& request, Respond<DigestsReply> respond) override {
    serve_digests(node_.context, sender, request, std::move(respond));
  }

  void serve(NodeId sender, const List& request, Respond<ListReply> respond) override {
    serve_list(node_.context, sender, request, std::move(respond));
  }

  void serve(NodeId /*sender*/, const Inspect& request, Respond<InspectReply> respond) override {
    node_.scrubber.serve(request, std::move(respond));
  }

  void serve(NodeId sender, const Flush& request, Respond<FlushReply> respond) override {
    serve_flush(node_.context, node_.routes, sender, request, std::move(respond));
  }

  void serve(NodeId /*sender*/, Survey request, Respond<SurveyReply> respond) override {
    node_.logs.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, const Forward& request, Respond<ForwardReply> respond) override {
    node_.dispatcher.serve_forward(request, std::move(respond));
  }

  void serve(NodeId /*sender*/, Browse request, Respond<BrowseReply> respond) override {
    node_.browse_service.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, const Export& request, Respond<ExportReply> respond) override {
    node_.exports.serve(request, std::move(respond));
  }

  void serve(NodeId /*sender*/, const Stage& request, Respond<StageReply> respond) override {
    stage_piece(node_.context, request.key, request.piece,
                [respond = std::move(respond)](StoreOutcome outcome) mutable {
                  StageReply reply{.is_staged = outcome == StoreOutcome::Done};
                  respond(outcome == StoreOutcome::Failed ? nullptr : &reply);
                });
  }
  void serve(NodeId /*sender*/, const Describe& /*request*/,
             Respond<MemberProfile> respond) override {
    MemberProfile reply = profile_store(node_.context);
    respond(&reply);
  }

  void serve(NodeId /*sender*/, const members::Proposal& request,
             Respond<members::ProposalReply> respond) override {
    node_.context.members.serve(request, std::move(respond));
  }

 private:
  Node& node_;
};

}  // namespace

std::unique_ptr<RequestHandler> make_request_handler(Node& node) {
  return std::make_unique<PeerRequests>(node);
}

}  // namespace kvferry::convergence
