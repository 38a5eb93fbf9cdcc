// The state of a Redis connection that moves to the next process in an upgrade in place.
#include <memory>

#include "front/redis/client_registry.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_pins.h"
#include "front/redis/server_login.h"
#include "front/session.h"

namespace kvferry::front {

using takeover::ClientProtocol;
using takeover::ClientState;

bool RespClient::is_mid_exchange() const {
  return transaction_ != nullptr || (pins_ != nullptr && pins_->is_bound()) ||
         mute_ == Mute::Next || mute_ == Mute::This;
}

void RespClient::export_state(ClientState& state) const {
  state.protocol = version_ == resp::Version::Two ? ClientProtocol::Resp2 : ClientProtocol::Resp3;
  state.is_authenticated = is_known_;
  state.database = database_;
  state.is_muted = mute_ == Mute::On;
  state.is_passthrough = server_login_ != nullptr;
  if (server_login_ != nullptr) {
    state.user = server_login_->held_user();
    state.password = server_login_->held_password();
  } else if (access_.has_logged_in()) {
    state.user = access_.user().name();
    // A client whose user was deleted must not become a new user of the same name.
    state.is_authenticated = is_known_ && access_.is_user_present();
  }
  if (card_ != nullptr) {
    const ClientCard::Texts texts = card_->texts();
    state.id = card_->id();
    state.name = texts.name;
    state.lib_name = texts.lib_name;
    state.lib_version = texts.lib_version;
  }
}

bool RespClient::import_state(const ClientState& state) {
  if (state.database >= options().databases || state.is_passthrough != options().passes_logins) {
    return false;
  }
  if (card_ != nullptr && state.id != 0) {
    ClientRegistry& clients = *session_.service_.context_.clients;
    card_->set_client(nullptr);
    card_ = clients.renumber(*card_, state.id);
    card_->set_client(this);
    card_->edit_texts([&state](ClientCard::Texts& texts) {
      texts.name = state.name;
      texts.lib_name = state.lib_name;
      texts.lib_version = state.lib_version;
    });
  }
  set_version(state.protocol == ClientProtocol::Resp2 ? resp::Version::Two : resp::Version::Three);
  set_database(static_cast<std::uint32_t>(state.database));
  mute_ = state.is_muted ? Mute::On : Mute::Off;
  return import_login(state);
}

/// As after a reload, a login outlasts a change of password but not the removal of its user.
bool RespClient::import_login(const ClientState& state) {
  if (state.is_passthrough) {
    server_login_ = std::make_unique<ServerLogin>(*this);
    if (!server_login_->resume(state.user, state.password)) {
      return false;
    }
    is_known_ = false;
    parser_.set_client_known(false);
  } else if (!state.user.empty()) {
    const acl::UserPtr user = session_.service_.context_.users->users()->find(state.user);
    if (!state.is_authenticated || user == nullptr || !access_.become(user)) {
      return false;
    }
  }
  if (state.is_authenticated) {
    note_login(state.user.empty() ? acl::kDefaultName : std::string_view(state.user));
  } else if (!is_known_) {
    session_.await_login();
  }
  return true;
}

}  // namespace kvferry::front
