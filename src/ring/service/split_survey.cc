#include "ring/service/split_survey.h"

#include <memory>
#include <utility>

#include "ring/engine/state/join.h"
#include "ring/model/codec.h"
#include "ring/model/node_status.h"

namespace kvferry::convergence {
namespace {

/// While a discovered node waits to be added, the members are asked at this interval.
constexpr base::Millis kSplitSurveyInterval{2'000};
constexpr base::Millis kSplitSurveyAgeMax{10'000};
/// The connection waits longer than the survey, because it also carries the clients' requests.
constexpr base::Millis kSplitReplyTimeout{5'000};
static_assert(kSplitSurveyInterval + kSplitSurveyTimeout < kSplitSurveyAgeMax);

}  // namespace

void SplitSurvey::refresh(base::Callback<void()> done) {
  next_due_ = environment_.now() + kSplitSurveyInterval;
  const auto found = std::make_shared<std::vector<SplitSample>>(own_.recent(environment_.now()));
  const auto end = [this, found,
                    finish =
                        std::make_shared<std::optional<base::Callback<void()>>>(std::move(done))] {
    if (auto first = std::exchange(*finish, std::nullopt)) {
      samples_ = *found;
      ended_at_ = environment_.now();
      (*first)();
    }
  };
  environment_.after(kSplitSurveyTimeout, end);
  const auto join = Join::start([end](bool /*is_done*/) { end(); });
  for (const PeerView& peer : engine_.peers()) {
    if (!peer.is_upgraded) {
      continue;
    }
    Network::ReplyHandler on_reply =
        [found, step = join->branch()](std::optional<std::string_view> payload) {
          if (std::vector<SplitSample> theirs; payload && decode(*payload, theirs)) {
            found->insert(found->end(), theirs.begin(), theirs.end());
          }
          step(true);
        };
    if (!network_.send(peer.id, kSplitSurveyType, encode(kPeerProtocol), kSplitReplyTimeout,
                       on_reply)) {
      on_reply(std::nullopt);
    }
  }
  join->close();
}

void SplitSurvey::on_request(Responder respond) const {
  respond(encode(own_.recent(environment_.now())));
}

std::string SplitSurvey::obstacle(const ring::Ring& present, const ring::Ring& next) {
  if (!splits_a_range(present, next)) {
    return {};
  }
  if (environment_.now() >= next_due_) {
    refresh([] {});
  }
  if (!ended_at_ || environment_.now() - *ended_at_ > kSplitSurveyAgeMax) {
    return "this node is asking the members which requests their clients send; wait a moment";
  }
  const std::string requests = describe_split_requests(samples_, present, next);
  return requests.empty() ? ""
                          : "the change would split a range, and these requests of the ring's "
                            "clients would then fail: " +
                                requests +
                                "; give the keys of each such request one hash tag, as in {jobs}:1 "
                                "and {jobs}:2, or keep the present members";
}

}  // namespace kvferry::convergence
