#include "app/redis_pool_doors.h"

#include <string_view>

#include "route/redis_answers.h"
#include "route/redis_ask.h"

namespace kvferry::app {

namespace {

constexpr std::string_view kGoneError = "UNAVAIL kvferry: this pool is not there any more";

}  // namespace

class RedisPoolDoors::Door {
 public:
  Door()
      : target_(route::RedisDoor::Serve::to<&Door::serve>(this),
                route::RedisDoor::Join::to<&Door::join>(this),
                route::RedisDoor::Next::to<&Door::next>(this)) {}

  call::Target& target() { return target_; }
  void lead_to(pool::RedisPool* pool) { pool_ = pool; }

 private:
  void serve(call::Call& call, const route::RedisAsk& ask) {
    if (pool_ != nullptr) [[likely]] {
      ask.send(call, *pool_);
    } else {
      route::answer_redis_error(call, kGoneError);
    }
  }
  std::string_view join(const redis::Request& request, call::BlockPlace& place) {
    return pool_ == nullptr ? kGoneError : pool_->join(request, place);
  }
  call::Target* next(const redis::Command& /*command*/, std::string_view /*key*/) { return pool_; }

  pool::RedisPool* pool_ = nullptr;
  route::RedisDoor target_;
};

call::Target& RedisPoolDoors::find(const std::string& name) {
  std::shared_ptr<Door>& door = doors_[name];
  if (door == nullptr) {
    door = std::make_shared<Door>();
    door->lead_to(pools_.find(name));
  }
  return door->target();
}

void RedisPoolDoors::renew() {
  for (const auto& [name, door] : doors_) {
    door->lead_to(pools_.find(name));
  }
}

}  // namespace kvferry::app
