#include "ring/engine/peer_requests.h"

#include <optional>
#include <utility>

#include "ring/engine/backup/ring_profile.h"
#include "ring/engine/keyspace/browse_service.h"
#include "ring/engine/keyspace/flush_path.h"
#include "ring/engine/node.h"
#include "ring/engine/paxos/follower.h"
#include "ring/engine/ranges/pending_batch.h"
#include "ring/engine/repair/fetch_service.h"
#include "ring/engine/repair/fetcher.h"
#include "ring/engine/repair/round.h"

namespace kvferry::convergence {
namespace {

class PeerRequests final : public RequestHandler {
 public:
  explicit PeerRequests(Node& node) noexcept : node_(node) {}

  void serve(NodeId sender, Status request, Respond<Status> respond) override {
    std::optional<Status> reply =
        node_.shared.status_exchange.on_status(sender, std::move(request));
    respond(reply ? &*reply : nullptr);
  }

  void serve(NodeId /*sender*/, Put request, Respond<PutReply> respond) override {
    serve_put(node_.paxos, std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, Read request, Respond<ReadReply> respond) override {
    serve_read(node_.paxos, std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, Submit request, Respond<SubmitReply> respond) override {
    node_.paxos.proposer.submit(std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, Prepare request, Respond<PrepareReply> respond) override {
    serve_prepare(node_.paxos, std::move(request), std::move(respond));
  }

  void serve(NodeId sender, Accept request, Respond<AcceptReply> respond) override {
    serve_accept(node_.paxos, sender, std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, Fetch request, Respond<FetchReply> respond) override {
    serve_fetch(node_.repair, std::move(request), std::move(respond));
  }

  void serve(NodeId sender, Hint request, Respond<HintReply> respond) override {
    if (!node_.shared.state.is_ready()) {
      respond(nullptr);
      return;
    }
    node_.repair.puller.catch_up(std::move(request.records), sender, request.cause,
                                 [respond = std::move(respond)](bool has_all) mutable {
                                   HintReply reply{.has_all = has_all};
                                   respond(&reply);
                                 });
  }

  void serve(NodeId /*sender*/, Purge request, Respond<PurgeReply> respond) override {
    node_.repair.sweeper.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId sender, const Digests& request, Respond<DigestsReply> respond) override {
    serve_digests(node_.shared, sender, request, std::move(respond));
  }

  void serve(NodeId sender, const List& request, Respond<ListReply> respond) override {
    serve_list(node_.shared, sender, request, std::move(respond));
  }

  void serve(NodeId /*sender*/, const Inspect& request, Respond<InspectReply> respond) override {
    node_.paxos.scrubber.serve(request, std::move(respond));
  }

  void serve(NodeId sender, const Flush& request, Respond<FlushReply> respond) override {
    serve_flush(node_.ranges, sender, request, std::move(respond));
  }

  void serve(NodeId /*sender*/, Survey request, Respond<SurveyReply> respond) override {
    node_.ranges.logs.serve(std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, const Forward& request, Respond<ForwardReply> respond) override {
    serve_forward(node_.ranges, request, std::move(respond));
  }

  void serve(NodeId /*sender*/, Browse request, Respond<BrowseReply> respond) override {
    serve_browse(node_.ranges, std::move(request), std::move(respond));
  }

  void serve(NodeId /*sender*/, const Export& request, Respond<ExportReply> respond) override {
    node_.exports.serve(request, std::move(respond));
  }

  void serve(NodeId /*sender*/, const Stage& request, Respond<StageReply> respond) override {
    stage_piece(node_.shared, request.key, request.piece,
                [respond = std::move(respond)](StoreOutcome outcome) mutable {
                  StageReply reply{.is_staged = outcome == StoreOutcome::Done};
                  respond(outcome == StoreOutcome::Failed ? nullptr : &reply);
                });
  }
  void serve(NodeId /*sender*/, const Describe& /*request*/,
             Respond<MemberProfile> respond) override {
    MemberProfile reply = profile_store(node_.shared);
    respond(&reply);
  }

  void serve(NodeId /*sender*/, const members::Proposal& request,
             Respond<members::ProposalReply> respond) override {
    node_.shared.members.serve(request, std::move(respond));
  }

 private:
  Node& node_;
};

}  // namespace

std::unique_ptr<RequestHandler> make_request_handler(Node& node) {
  return std::make_unique<PeerRequests>(node);
}

}  // namespace kvferry::convergence
