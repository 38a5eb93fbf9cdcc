#include "runtime/worker/client_spreader.h"

#include <utility>

#include "net/socket.h"

namespace kvferry::runtime {

ClientSpreader::ClientSpreader(std::shared_ptr<ClientRotation> rotation, net::Loop& loop,
                               net::AcceptHandler& service)
    : rotation_(std::move(rotation)), loop_(loop), service_(service) {}

std::shared_ptr<ClientSpreader> ClientSpreader::join(std::shared_ptr<ClientRotation> rotation,
                                                     net::Loop& loop, net::AcceptHandler& service) {
  std::shared_ptr<ClientSpreader> spreader(new ClientSpreader(std::move(rotation), loop, service));
  const std::scoped_lock lock(spreader->rotation_->mutex_);
  spreader->rotation_->members_.push_back(
      {.identity = spreader.get(), .spreader = spreader, .mailbox = loop.mailbox()});
  return spreader;
}

ClientSpreader::~ClientSpreader() {
  const std::scoped_lock lock(rotation_->mutex_);
  std::erase_if(rotation_->members_,
                [this](const ClientRotation::Member& member) { return member.identity == this; });
}

bool ClientSpreader::diverts(int fd) {
  const std::scoped_lock lock(rotation_->mutex_);
  const ClientRotation::Member& next =
      rotation_->members_[rotation_->turns_++ % rotation_->members_.size()];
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
