#include "ring/gossip/membership.h"

#include <algorithm>
#include <utility>

namespace kvferry::ring {
namespace {

Token token_of(std::uint32_t magnitude) noexcept {
  return {.sign = magnitude == 0 ? Token::Sign::Zero : Token::Sign::Plus, .magnitude = magnitude};
}

}  // namespace

Membership::Membership(SelfNode self, const MembershipOptions& options, const Moment& now)
    : self_(std::move(self)),
      options_(options),
      clock_(now),
      state_(options.is_gossiping ? NodeState::Joining : NodeState::Normal) {
  for (const Token& token : self_.tokens) {
    const TokenName name{self_.datacenter, self_.rack, token.magnitude};
    const auto [token_record, is_new] = token_records_.try_emplace(
        name, TokenRecord{.host = self_.host, .pulse = PhiDetector(now.steady, options_.interval)});
    if (is_new) {
      own_.push_back({.token_record = token_record, .rival = {}});
    }
  }
  take_tokens(now);
}

std::chrono::seconds Membership::silence_max() const noexcept {
  return kSilentRounds * std::max(std::chrono::ceil<std::chrono::seconds>(options_.interval),
                                  std::chrono::seconds(1));
}

bool Membership::is_silent(const TokenRecord& token_record, const Moment& now) const noexcept {
  return options_.is_gossiping && !token_record.is_own &&
         now.steady - token_record.pulse.last() > silence_max();
}

void Membership::take_tokens(const Moment& now) {
  for (OwnToken& own : own_) {
    const TokenRecord& token_record = own.token_record->second;
    if (!token_record.is_own && token_record.host != self_.host) {
      clock_.pass(token_record.as_of + silence_max());
    }
    take_token(own);
    own.may_claim_again = true;
  }
  date_own_tokens(now);
}

void Membership::take_token(OwnToken& own) {
  TokenRecord& token_record = own.token_record->second;
  token_record.host = self_.host;
  token_record.port = self_.port;
  token_record.is_own = true;
  own.rival.clear();
  is_changed_ = true;
}

/// Takes back each token (a position on the ring) that this node has lost to a node whose
/// heartbeats have since stopped, but only once per token. Repeated attempts would move the token
/// back and forth. Peers send no gossip to a node without a token, so even a live new owner always
/// seems silent to this node, and Netflix Dynomite's nodes obey each claim, however old.
void Membership::claim_deserted_tokens(const Moment& now) {
  const bool holds_none = std::ranges::none_of(
      own_, [](const OwnToken& own) { return own.token_record->second.is_own; });
  reclaim_rounds_left_ = holds_none ? kReclaimRounds : std::max(reclaim_rounds_left_ - 1, 0);
  for (OwnToken& own : own_) {
    if (own.may_claim_again && is_silent(own.token_record->second, now)) {
      clock_.pass(own.token_record->second.as_of);
      take_token(own);
      own.may_claim_again = false;
    }
  }
}

bool Membership::has_lost_tokens() const noexcept {
  return reclaim_rounds_left_ > 0 || std::ranges::none_of(own_, [](const OwnToken& own) {
           return own.token_record->second.is_own;
         });
}

void Membership::date_own_tokens(const Moment& now) {
  as_of_ = clock_.read(now);
  for (const OwnToken& own : own_) {
    TokenRecord& token_record = own.token_record->second;
    if (token_record.is_own) {
      is_changed_ = is_changed_ || token_record.state != state_;
      token_record.as_of = as_of_;
      token_record.state = state_;
      token_record.is_alive = state_ != NodeState::Down;
    }
  }
}

void Membership::on_round(const Moment& now) {
  rounds_ = std::min(rounds_ + 1, kJoiningRoundsMax);
  settle_rivals(now);
  claim_deserted_tokens(now);
  settle_joining();
  date_own_tokens(now);
  for (auto& [name, token_record] : token_records_) {
    const bool expects_heartbeats =
        options_.is_gossiping && !token_record.is_own && token_record.is_alive;
    // The fixed silence limit applies too, because after rare heartbeats the adaptive PhiDetector
    // alone would wait for minutes.
    if (expects_heartbeats &&
        (token_record.pulse.is_down(now.steady) || is_silent(token_record, now))) {
      token_record.is_alive = false;
      is_changed_ = true;
    }
  }
  is_changed_ = is_changed_ || has_left_tokens_;
}

/// Forgets each claim of another node on one of this node's tokens (its positions on the ring) if
/// the claim has not been renewed for 10 gossip rounds. Such a claim was only an old gossip record
/// that was still circulating. This node advances its gossip clock past the claim's timestamp,
/// because its peers would otherwise prefer the old record to this node's own.
void Membership::settle_rivals(const Moment& now) {
  constexpr int kRivalRounds = 10;
  for (OwnToken& own : own_) {
    if (!own.rival.empty() && now.steady - own.rival_heard > kRivalRounds * options_.interval) {
      if (own.token_record->second.is_own) {
        clock_.pass(own.rival_as_of);
      }
      own.rival.clear();
    }
  }
}

void Membership::settle_joining() {
  if (state_ != NodeState::Joining) {
    return;
  }
  const bool is_alone =
      std::ranges::all_of(token_records_, [](const auto& entry) { return entry.second.is_own; });
  if (is_alone || has_heard_ || rounds_ >= kJoiningRoundsMax) {
    state_ = NodeState::Normal;
    clock_.pass(as_of_);
  }
}

void Membership::set_state(NodeState state, const Moment& now) {
  const bool has_lost = std::ranges::any_of(
      own_, [](const OwnToken& own) { return !own.token_record->second.is_own; });
  if (state == NodeState::Normal && (has_lost || has_lost_tokens())) {
    reclaim_rounds_left_ = 0;
    state_ = NodeState::Joining;
    rounds_ = 0;
    has_heard_ = false;
    clock_.pass(as_of_);
    take_tokens(now);
    return;
  }
  if (state != state_) {
    state_ = state;
    clock_.pass(as_of_);
    date_own_tokens(now);
  }
}

std::size_t Membership::hold_down(std::string_view host, bool is_down) {
  std::erase(held_down_, host);
  if (is_down) {
    held_down_.emplace_back(host);
  }
  is_changed_ = true;
  const auto members = snapshot();
  return static_cast<std::size_t>(std::ranges::count(members->members, host, &Member::host));
}

std::shared_ptr<const MembershipSnapshot> Membership::snapshot() {
  if (is_changed_ || snapshot_ == nullptr) {
    is_changed_ = false;
    std::vector<Member> members = list_members();
    if (snapshot_ == nullptr || members != snapshot_->members) {
      const std::uint64_t version = snapshot_ == nullptr ? 1 : snapshot_->version + 1;
      snapshot_ = std::make_shared<const MembershipSnapshot>(
          MembershipSnapshot{.members = std::move(members), .version = version});
    }
  }
  return snapshot_;
}

/// Combines the token records of each node into one Member. The record with the latest timestamp
/// determines the node's state.
std::vector<Member> Membership::list_members() {
  std::vector<const TokenMap::value_type*> token_records;
  token_records.reserve(token_records_.size());
  for (const auto& entry : token_records_) {
    token_records.push_back(&entry);
  }
  const auto node_of = [](const TokenMap::value_type* entry) {
    return std::tie(entry->first.datacenter, entry->first.rack, entry->second.host,
                    entry->second.port);
  };
  std::ranges::stable_sort(token_records, {},
                           node_of);  // The stable sort keeps the tokens ascending.

  std::vector<Member> members;
  has_left_tokens_ = false;
  for (auto first = token_records.begin(); first != token_records.end();) {
    const auto last = std::find_if(first, token_records.end(), [&](const auto* entry) {
      return node_of(entry) != node_of(*first);
    });
    const auto& [name, latest] = **std::max_element(first, last, [](const auto* a, const auto* b) {
      return a->second.as_of < b->second.as_of;
    });
    Member member{.datacenter = name.datacenter,
                  .rack = name.rack,
                  .host = latest.host,
                  .port = latest.port,
                  .tokens = {},
                  .state = latest.state,
                  .is_alive = latest.is_alive && std::ranges::count(held_down_, latest.host) == 0,
                  .is_self = latest.is_own};
    for (; first != last; ++first) {
      const auto lag = latest.as_of - (*first)->second.as_of;
      has_left_tokens_ = has_left_tokens_ || (lag.count() > 0 && lag <= silence_max());
      if (lag <= silence_max() || options_.keeps_left_tokens) {
        member.tokens.push_back(token_of((*first)->first.token));
      }
    }
    members.push_back(std::move(member));
  }
  std::ranges::sort(members, {}, [](const Member& member) {
    return std::tie(member.datacenter, member.rack, member.tokens.front(), member.host);
  });
  return members;
}

dnode::GossipRecord Membership::record_of(const TokenMap::value_type& entry,
                                          const Moment& now) const {
  const auto& [name, token_record] = entry;
  return {.dc = name.datacenter,
          .rack = name.rack,
          .token = name.token,
          .as_of = token_record.as_of,
          .state = is_silent(token_record, now) ? NodeState::Down : token_record.state,
          .host = token_record.host};
}

const TokenRecord* Membership::token_record_of(const dnode::GossipRecord& record) const {
  const auto token_record =
      token_records_.find(TokenNameView{record.dc, record.rack, record.token});
  return token_record == token_records_.end() ? nullptr : &token_record->second;
}

std::string_view Membership::rival() const noexcept {
  for (const OwnToken& own : own_) {
    if (!own.rival.empty()) {
      return own.rival;
    }
  }
  return {};
}

std::vector<dnode::GossipRecord> Membership::own_records() const {
  std::vector<dnode::GossipRecord> records;
  for (const OwnToken& own : own_) {
    if (own.token_record->second.is_own) {
      records.push_back(record_of(*own.token_record, {}));
    }
  }
  return records;
}

std::vector<dnode::GossipRecord> Membership::all_records(const Moment& now) const {
  std::vector<dnode::GossipRecord> records = own_records();
  records.reserve(token_records_.size());
  for (const auto& entry : token_records_) {
    if (!entry.second.is_own) {
      records.push_back(record_of(entry, now));
    }
  }
  return records;
}

}  // namespace kvferry::ring
