#include "server/runtime/worker/client_spreader.h"

#include <utility>

#include "core/net/socket.h"

namespace kvferry::runtime {

ClientSpreader::ClientSpreader(std::shared_ptr<ClientRotation> rotation, net::Loop& loop,
                               net::AcceptHandler& service)
    : rotation_(std::move(rotation)), loop_(loop), service_(service) {}

std::shared_ptr<ClientSpreader> ClientSpreader::join(std::shared_ptr<ClientRotation> rotation,
                                                     net::Loop& loop, net::AcceptHandler& service,
                                                     bool is_first_worker) {
  std::shared_ptr<ClientSpreader> spreader(new ClientSpreader(std::move(rotation), loop, service));
  const std::scoped_lock lock(spreader->rotation_->mutex_);
  spreader->rotation_->members_.push_back(
      {.identity = spreader.get(),
       .spreader = spreader,
       .mailbox = loop.mailbox(),
       .is_spared = is_first_worker && spreader->rotation_->spares_first_worker});
  return spreader;
}

ClientSpreader::~ClientSpreader() {
  const std::scoped_lock lock(rotation_->mutex_);
  std::erase_if(rotation_->members_,
                [this](const ClientRotation::Member& member) { return member.identity == this; });
}

bool ClientSpreader::diverts(int fd) {
  const std::scoped_lock lock(rotation_->mutex_);
  const std::vector<ClientRotation::Member>& members = rotation_->members_;
  rotation_->turns_ += members[rotation_->turns_ % members.size()].is_spared ? 1U : 0U;
  const ClientRotation::Member& next = members[rotation_->turns_++ % members.size()];
  if (next.identity == this) {
    return false;
  }
  next.mailbox->post([target = next.spreader, client = std::make_shared<net::Fd>(fd)] {
    if (const std::shared_ptr<ClientSpreader> spreader = target.lock()) {
      spreader->loop_.adopt(client->release(), spreader->service_);
    }
  });
  return true;
}

void ClientSpreader::on_accepted(net::StreamPtr stream, const net::Address& peer) {
  service_.on_accepted(std::move(stream), peer);
}

}  // namespace kvferry::runtime
