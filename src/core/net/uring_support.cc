#include "core/net/uring_support.h"

#include <cerrno>
#include <string>
#include <sys/resource.h>

#ifndef KVF_WITHOUT_URING
#include "core/net/uring_engine.h"
#endif

namespace kvferry::net {

#ifdef KVF_WITHOUT_URING
base::Result<UringFeatures> probe_uring(std::uint32_t /*features_off*/) {
  return base::Error(base::ErrorCode::Unsupported,
                     "io_uring: this kvferry was built without liburing; use epoll, or install "
                     "liburing's development package and build again");
}

base::Result<std::unique_ptr<Loop>> open_uring_loop(const LoopOptions& /*options*/,
                                                    base::MemoryBudget& /*budget*/) {
  return probe_uring(0).error();
}
#else
base::Result<std::unique_ptr<Loop>> open_uring_loop(const LoopOptions& options,
                                                    base::MemoryBudget& budget) {
  return UringEngine::open(options, budget);
}
#endif

base::Error uring_setup_error(std::string_view what, int error) {
  std::string detail = "io_uring: " + base::Error::from_errno(what, error).text();
  if (error == ENOMEM) {
    rlimit limit{};
    getrlimit(RLIMIT_MEMLOCK, &limit);
    detail += " (the limit of locked memory, RLIMIT_MEMLOCK or LimitMEMLOCK, is " +
              std::to_string(limit.rlim_cur / 1024) + " KiB; raise it or use epoll)";
  } else if (error == EPERM || error == ENOSYS || error == EACCES) {
    detail +=
        " (a container's filter or kernel.io_uring_disabled forbids it, or the kernel is too"
        " old)";
  }
  return {base::ErrorCode::Unsupported, std::move(detail)};
}

}  // namespace kvferry::net
