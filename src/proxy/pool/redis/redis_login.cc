#include "proxy/pool/redis/redis_login.h"

#include <utility>

#include "proxy/pool/redis/redis_logins.h"

namespace kvferry::pool {

using call::Call;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kNotLoggedIn = "-NOAUTH Authentication required.\r\n";

}  // namespace

RedisLogin::RedisLogin(RedisLogins& home, const PoolContext& context, std::string user,
                       std::string password)
    : home_(&home),
      context_{
          .loop = context.loop, .calls = context.calls, .budget = context.budget, .events = *this},
      events_(context.events),
      user_(std::move(user)),
      password_(std::move(password)),
      used_at_(context.loop.now()),
      phase_(user_.empty() && password_.empty() ? Phase::Open : Phase::Resting) {}

RedisLogin::~RedisLogin() = default;

void RedisLogin::follow(const PoolSnapshot& base,
                        const std::vector<std::shared_ptr<backend::BackendStats>>& stats) {
  auto snapshot = std::make_shared<PoolSnapshot>(base);
  snapshot->stats = stats;
  snapshot->options.preconnect = false;
  backend::RedisOptions& redis = snapshot->options.redis;
  redis.auth_mode = backend::AuthMode::Proxy;
  redis.is_of_client = true;
  redis.user = user_;
  redis.password = backend::Password(password_);
  if (pool_ == nullptr) {
    pool_ = std::make_unique<RedisPool>(context_, std::move(snapshot));
  } else if (phase_ != Phase::Over) {
    pool_->apply(std::move(snapshot));
  }
}

void RedisLogin::rest() {
  pool_->rest();
  phase_ = Phase::Resting;
}

void RedisLogin::end() {
  home_ = nullptr;
  phase_ = Phase::Over;
  pool_->retire();
}

bool RedisLogin::is_ready(Call& call) {
  used_at_ = context_.loop.now();
  if (phase_ == Phase::Open) [[likely]] {
    return true;
  }
  if (phase_ == Phase::Over) {
    dismiss(call);
    return false;
  }
  if (!home_->make_room()) {
    const std::string line = home_->full_line();
    call::fail(call, line, call::not_sent(call::FailureKind::Overload));
    return false;
  }
  phase_ = Phase::Open;
  return true;
}

/// Sends an error as a reply that cannot be completed, which makes the session close the client's
/// connection.
void RedisLogin::dismiss(Call& call) {
  call.source = this;
  const call::Flow flow = call.sink->on_reply(call, ReplyPart{.bytes = kNotLoggedIn,
                                                              .code = ReplyCode::ServerError,
                                                              .is_first = true,
                                                              .is_last = false,
                                                              .is_sure = true});
  if (flow == call::Flow::Continue) {
    resume(call);
  }
}

void RedisLogin::resume(Call& call) {
  call.sink->on_reply(call, ReplyPart{.bytes = {},
                                      .code = ReplyCode::ServerError,
                                      .is_first = false,
                                      .is_last = true,
                                      .is_broken = true,
                                      .failure = call::not_sent(call::FailureKind::Handshake)});
}

void RedisLogin::send(Call& call, const redis::Request& request) {
  if (is_ready(call)) [[likely]] {
    pool_->send(call, request);
  }
}

void RedisLogin::execute(Call& call, const redis::Block& block) {
  if (is_ready(call)) {
    pool_->execute(call, block);
  }
}

call::RedisPinPtr RedisLogin::pin(Call& call, const redis::Request& request, call::PinUse use) {
  return is_ready(call) ? pool_->pin(call, request, use) : nullptr;
}

call::SubscriptionHub* RedisLogin::hub(std::string_view /*channel*/) {
  used_at_ = context_.loop.now();
  if (phase_ == Phase::Resting && home_->make_room()) {
    phase_ = Phase::Open;
  }
  return phase_ == Phase::Open ? pool_->hub() : nullptr;
}

void RedisLogin::on_backend_down(const backend::PoolOptions& pool,
                                 const placement::ServerOptions& server) {
  events_.on_backend_down(pool, server);
}

void RedisLogin::on_backend_failure(const backend::PoolOptions& pool,
                                    const placement::ServerOptions& server,
                                    const backend::Failure& failure) {
  // A user who only lacks the permission for a database stays logged in.
  if (failure.refusal == backend::GreetingRefusal::Credentials && phase_ != Phase::Over) {
    phase_ = Phase::Over;
    home_->on_refused();
  }
  events_.on_backend_failure(pool, server, failure);
}

}  // namespace kvferry::pool
