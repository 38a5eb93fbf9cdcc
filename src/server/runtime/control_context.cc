#include "server/runtime/control_context.h"

#include <utility>

#include "core/base/thread_stack.h"

namespace kvferry::runtime {

base::Result<ControlContext> ControlContext::open(const config::ProcessOptions& process,
                                                  const base::TextSink& diagnostics) {
  if (auto secured = base::secure_thread_stacks(); !secured) {
    return std::move(secured).error();
  }
  ControlContext control;
  auto log = base::Log::open(process.log, diagnostics);
  if (!log) {
    return std::move(log).error();
  }
  control.log = std::move(log).value();
  control.tls = std::make_unique<TlsWatch>(*control.log);
  control.budget = std::make_unique<base::MemoryBudget>(process.memory_limit_bytes);
  // The control thread does little I/O, so it uses epoll and spends none of io_uring's limits.
  auto loop = net::Loop::open(net::LoopOptions{.io = net::Io::Epoll}, *control.budget);
  if (!loop) {
    return std::move(loop).error();
  }
  control.loop = std::move(loop).value();
  auto resolver = net::Resolver::open(*control.loop, net::ResolverOptions{});
  if (!resolver) {
    return std::move(resolver).error();
  }
  control.resolver = std::move(resolver).value();
  return control;
}

}  // namespace kvferry::runtime
