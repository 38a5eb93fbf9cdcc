#include "server/embed/callback_thread.h"

#include <pthread.h>
#include <utility>

#include "server/embed/signal_mask.h"

namespace kvferry::embed {
namespace {

thread_local bool is_callback_thread = false;

}  // namespace

base::Result<std::unique_ptr<CallbackThread>> CallbackThread::start() {
  std::unique_ptr<CallbackThread> made(new CallbackThread());
  auto loop = net::Loop::open({.io = net::Io::Epoll}, made->budget_);
  if (!loop) {
    return std::move(loop).error();
  }
  made->loop_ = std::move(loop).value();
  made->mailbox_ = made->loop_->mailbox();
  const SignalMask mask(SignalMask::Scope::All);
  made->thread_ = std::thread(&CallbackThread::run, made.get());
  return made;
}

CallbackThread::~CallbackThread() {
  if (thread_.joinable()) {
    mailbox_->post([this] { loop_->stop(); });
    thread_.join();
  }
}

bool CallbackThread::is_current() {
  return is_callback_thread;
}

void CallbackThread::keep(std::shared_ptr<void> object) {
  const void* const key = object.get();
  kept_.emplace(key, std::move(object));
}

void CallbackThread::release(const void* object) {
  kept_.erase(object);
}

void CallbackThread::run() {
  is_callback_thread = true;
  pthread_setname_np(pthread_self(), "kvf-callbacks");
  loop_->run();
  loop_->run_turn(false);  // The workers' last replies may still be in the sockets.
  mailbox_->close();
  kept_.clear();
  loop_.reset();
}

}  // namespace kvferry::embed
