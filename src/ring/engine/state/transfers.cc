#include "ring/engine/state/transfers.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence {

Transfer* Transfers::find(std::string_view key) {
  const auto found =
      std::ranges::find_if(running_, [key](const auto& one) { return one.second.key == key; });
  return found == running_.end() ? nullptr : &found->second;
}

void Transfers::note_refusal(const std::string& key, std::string text, base::SteadyTime now) {
  if (obstacles_.size() < kObstaclesMax || obstacles_.contains(key)) {
    obstacles_[key] = {.text = std::move(text), .paused_until = now};
  }
}

void Transfers::note_failure(const std::string& key, std::string text, base::SteadyTime now) {
  if (obstacles_.size() >= kObstaclesMax && !obstacles_.contains(key)) {
    return;
  }
  KeyObstacle& obstacle = obstacles_[key];
  obstacle.text = std::move(text);
  if (now >= obstacle.paused_until) {
    obstacle.pause = std::clamp(obstacle.pause * 2, kPauseMin, kPauseMax);
    obstacle.paused_until = now + obstacle.pause;
  }
}

void Transfers::on_accepted(std::string_view key) {
  const auto found = obstacles_.find(key);
  if (found != obstacles_.end() && found->second.pause == base::Millis(0)) {
    obstacles_.erase(found);
  }
}

void Transfers::forget(std::string_view key) {
  if (const auto found = obstacles_.find(key); found != obstacles_.end()) {
    obstacles_.erase(found);
  }
}

bool Transfers::is_paused(std::string_view key, base::SteadyTime now) const {
  const auto found = obstacles_.find(key);
  return found != obstacles_.end() && now < found->second.paused_until;
}

std::string_view Transfers::obstacle() const {
  return obstacles_.empty() ? std::string_view() : obstacles_.begin()->second.text;
}

void Transfers::tick(base::SteadyTime now) {
  std::erase_if(obstacles_, [&](const auto& one) {
    return now - one.second.paused_until > kObstacleLifetime && find(one.first) == nullptr;
  });
}

}  // namespace kvferry::convergence
