#include "ring/service/hub.h"

#include <future>

#include "ring/service/engine_runner.h"

namespace kvferry::convergence {

static_assert(kSplitSurveyTimeout < kEngineAnswerTimeMax);

void Hub::set_runner(EngineRunner* runner, std::shared_ptr<net::Mailbox> mailbox) {
  runner_ = runner;
  const std::scoped_lock lock(mutex_);
  mailbox_ = std::move(mailbox);
}

bool Hub::post(Task task) {
  std::shared_ptr<net::Mailbox> mailbox;
  {
    const std::scoped_lock lock(mutex_);
    mailbox = mailbox_;
  }
  if (mailbox != nullptr) {
    mailbox->post([self = shared_from_this(), task = std::move(task)] { task(self->runner_); });
  }
  return mailbox != nullptr;
}

void Hub::subscribe(Subscriber subscriber) {
  const std::scoped_lock lock(mutex_);
  subscriber(routing_);
  subscribers_.push_back(std::move(subscriber));
}

void Hub::publish(const Routing& routing) {
  const std::scoped_lock lock(mutex_);
  routing_ = routing;
  for (const Subscriber& subscriber : subscribers_) {
    subscriber(routing_);
  }
}

template <typename Answer>
std::optional<Answer> Hub::ask(
    std::function<void(EngineRunner&, std::function<void(Answer)>)> question) {
  const auto promise = std::make_shared<std::promise<std::optional<Answer>>>();
  std::future<std::optional<Answer>> answer = promise->get_future();
  const bool is_posted = post([promise, question = std::move(question)](EngineRunner* runner) {
    if (runner == nullptr) {
      promise->set_value(std::nullopt);
    } else {
      question(*runner, [promise](Answer given) { promise->set_value(std::move(given)); });
    }
  });
  if (!is_posted || answer.wait_for(kEngineAnswerTimeMax) != std::future_status::ready) {
    return std::nullopt;
  }
  return answer.get();
}

Report Hub::report() {
  std::optional<Report> fresh = ask<Report>(
      [](EngineRunner& runner, const auto& answer) { answer(runner.engine().report()); });
  const std::scoped_lock lock(mutex_);
  if (fresh) {
    last_report_ = std::move(*fresh);
  }
  return last_report_;
}

base::Result<void> Hub::command(const OperatorCommand& command) {
  auto result = ask<base::Result<void>>(
      [command](EngineRunner& runner, auto answer) { runner.command(command, std::move(answer)); });
  if (!result) {
    return base::Error(base::ErrorCode::Exhausted,
                       "the node is starting, stopping or overloaded, and has not confirmed the "
                       "command; check `kvferry ring status`");
  }
  return std::move(*result);
}

}  // namespace kvferry::convergence
