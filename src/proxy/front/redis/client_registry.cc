#include "proxy/front/redis/client_registry.h"

#include <utility>

namespace kvferry::front {

void ClientCard::post(const std::shared_ptr<ClientCard>& card,
                      std::function<void(RespClient&)> work) {
  card->owner_->post([card, work = std::move(work)] {
    if (card->client_ != nullptr) {
      work(*card->client_);
    }
  });
}

void ClientCard::post_all(const std::vector<std::shared_ptr<ClientCard>>& cards,
                          const std::function<void(RespClient&)>& work,
                          std::function<void()> done) {
  // Each message holds `end`, so `done` runs when the last one has run or has been dropped.
  const std::shared_ptr<void> end(nullptr, [done = std::move(done)](void*) { done(); });
  std::map<std::shared_ptr<net::Mailbox>, std::vector<std::shared_ptr<ClientCard>>> by_owner;
  for (const std::shared_ptr<ClientCard>& card : cards) {
    by_owner[card->owner_].push_back(card);
  }
  const auto visit = [work, end](const std::vector<std::shared_ptr<ClientCard>>& theirs) {
    for (const std::shared_ptr<ClientCard>& card : theirs) {
      if (card->client_ != nullptr) {
        work(*card->client_);
      }
    }
  };
  for (auto& [owner, owned] : by_owner) {
    owner->post([theirs = std::move(owned), visit] { visit(theirs); });
  }
}

std::shared_ptr<ClientCard> ClientRegistry::enter(std::shared_ptr<net::Mailbox> owner,
                                                  std::int64_t now_ms) {
  const std::lock_guard lock(mutex_);
  auto card = std::make_shared<ClientCard>(++last_id_, std::move(owner), now_ms);
  cards_.emplace(card->id(), card);
  return card;
}

void ClientRegistry::leave(const ClientCard& card) {
  const std::lock_guard lock(mutex_);
  cards_.erase(card.id());
}

std::vector<std::shared_ptr<ClientCard>> ClientRegistry::list() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::shared_ptr<ClientCard>> cards;
  cards.reserve(cards_.size());
  for (const auto& [id, card] : cards_) {
    cards.push_back(card);
  }
  return cards;
}

std::shared_ptr<ClientCard> ClientRegistry::find(std::uint64_t id) const {
  const std::lock_guard lock(mutex_);
  const auto found = cards_.find(id);
  return found == cards_.end() ? nullptr : found->second;
}

std::uint64_t ClientRegistry::last_id() const {
  const std::lock_guard lock(mutex_);
  return last_id_;
}

void ClientRegistry::skip_ids_up_to(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  last_id_ = id;
}

std::shared_ptr<ClientCard> ClientRegistry::renumber(const ClientCard& card, std::uint64_t id) {
  auto renumbered = std::make_shared<ClientCard>(id, card.owner_, card.born_ms());
  renumbered->texts_ = card.texts();
  const std::lock_guard lock(mutex_);
  cards_.erase(card.id());
  cards_.emplace(id, renumbered);
  return renumbered;
}

}  // namespace kvferry::front
