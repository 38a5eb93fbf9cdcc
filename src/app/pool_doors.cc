#include "app/pool_doors.h"

#include <string_view>

namespace kvferry::app {

namespace {

constexpr std::string_view kGoneLine = "SERVER_ERROR kvferry: this pool is not there any more\r\n";

}  // namespace

class PoolDoors::Door final : public call::Target {
 public:
  using call::Target::send;
  void send(call::Call& call, const memcache::Request& request) override {
    if (pool_ != nullptr) [[likely]] {
      pool_->send(call, request);
    } else {
      call::answer(call, kGoneLine, memcache::ReplyCode::ServerError);
    }
  }
  void lead_to(pool::Pool* pool) { pool_ = pool; }

 private:
  pool::Pool* pool_ = nullptr;
};

call::Target& PoolDoors::find(const std::string& name) {
  std::shared_ptr<Door>& door = doors_[name];
  if (door == nullptr) {
    door = std::make_shared<Door>();
    door->lead_to(pools_.find(name));
  }
  return *door;
}

void PoolDoors::renew() {
  for (const auto& [name, door] : doors_) {
    door->lead_to(pools_.find(name));
  }
}

}  // namespace kvferry::app
