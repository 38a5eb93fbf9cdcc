#include "proxy/front/redis/client_registry.h"

#include <utility>

namespace kvferry::front {

void ClientInfo::post(const std::shared_ptr<ClientInfo>& client_info,
                      std::function<void(RespConnection&)> work) {
  client_info->owner_->post([client_info, work = std::move(work)] {
    if (client_info->client_ != nullptr) {
      work(*client_info->client_);
    }
  });
}

void ClientInfo::post_all(const std::vector<std::shared_ptr<ClientInfo>>& clients,
                          const std::function<void(RespConnection&)>& work,
                          std::function<void()> done) {
  // Each message holds `end`, so `done` runs when the last one has run or has been dropped.
  const std::shared_ptr<void> end(nullptr, [done = std::move(done)](void*) { done(); });
  std::map<std::shared_ptr<net::Mailbox>, std::vector<std::shared_ptr<ClientInfo>>> by_owner;
  for (const std::shared_ptr<ClientInfo>& client_info : clients) {
    by_owner[client_info->owner_].push_back(client_info);
  }
  const auto visit = [work, end](const std::vector<std::shared_ptr<ClientInfo>>& theirs) {
    for (const std::shared_ptr<ClientInfo>& client_info : theirs) {
      if (client_info->client_ != nullptr) {
        work(*client_info->client_);
      }
    }
  };
  for (auto& [owner, owned] : by_owner) {
    owner->post([theirs = std::move(owned), visit] { visit(theirs); });
  }
}

std::shared_ptr<ClientInfo> ClientRegistry::enter(std::shared_ptr<net::Mailbox> owner,
                                                  std::int64_t now_ms) {
  const std::lock_guard lock(mutex_);
  auto client_info = std::make_shared<ClientInfo>(++last_id_, std::move(owner), now_ms);
  clients_.emplace(client_info->id(), client_info);
  return client_info;
}

void ClientRegistry::leave(const ClientInfo& client_info) {
  const std::lock_guard lock(mutex_);
  clients_.erase(client_info.id());
}

std::vector<std::shared_ptr<ClientInfo>> ClientRegistry::list() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::shared_ptr<ClientInfo>> clients;
  clients.reserve(clients_.size());
  for (const auto& [id, client_info] : clients_) {
    clients.push_back(client_info);
  }
  return clients;
}

std::shared_ptr<ClientInfo> ClientRegistry::find(std::uint64_t id) const {
  const std::lock_guard lock(mutex_);
  const auto found = clients_.find(id);
  return found == clients_.end() ? nullptr : found->second;
}

std::uint64_t ClientRegistry::last_id() const {
  const std::lock_guard lock(mutex_);
  return last_id_;
}

void ClientRegistry::skip_ids_up_to(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  last_id_ = id;
}

std::shared_ptr<ClientInfo> ClientRegistry::renumber(const ClientInfo& client_info,
                                                     std::uint64_t id) {
  auto renumbered = std::make_shared<ClientInfo>(id, client_info);
  const std::lock_guard lock(mutex_);
  clients_.erase(client_info.id());
  clients_.emplace(id, renumbered);
  return renumbered;
}

}  // namespace kvferry::front
