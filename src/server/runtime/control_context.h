// ControlContext: the services that every part of the control thread uses.
//
// Threads: the log, the TLS counters, the budget and Loop::post() may be used from any thread. The
// rest belongs to the control thread.
#pragma once

#include <memory>

#include "config/model.h"
#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "server/runtime/listeners/tls_watch.h"

namespace kvferry::runtime {

/// No member is null. Each one may use those declared before it, so the order matters.
struct ControlContext {
  /// The log goes to `diagnostics` unless `process` names a file for it.
  static base::Result<ControlContext> open(const config::ProcessOptions& process,
                                           const base::TextSink& diagnostics);

  std::unique_ptr<base::Log> log;
  std::unique_ptr<TlsWatch> tls;
  std::unique_ptr<base::MemoryBudget> budget;
  std::unique_ptr<net::Loop> loop;
  std::unique_ptr<net::Resolver> resolver;
};

}  // namespace kvferry::runtime
