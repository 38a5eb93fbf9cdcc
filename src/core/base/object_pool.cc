#include "core/base/object_pool.h"

namespace kvferry::base {
namespace {

using TrimmedPools = List<TrimmedPool, TrimmedPoolTag>;

/// Lists a thread's pools. It unlinks them when the thread ends, because a pool may outlive it.
struct ThreadPools {
  ThreadPools() = default;
  ThreadPools(const ThreadPools&) = delete;
  ThreadPools& operator=(const ThreadPools&) = delete;
  ~ThreadPools() {
    while (list.pop_front() != nullptr) {
    }
  }

  TrimmedPools list;
};

TrimmedPools& pools_of_thread() {
  static thread_local ThreadPools pools;
  return pools.list;
}

}  // namespace

void TrimmedPool::enlist() {
  if (!is_linked()) {
    pools_of_thread().push_back(*this);
  }
}

void trim_object_pools() {
  // Trimming one pool may destroy another, which then leaves whichever list it is in.
  TrimmedPools due;
  while (TrimmedPool* const pool = pools_of_thread().pop_front()) {
    due.push_back(*pool);
  }
  while (TrimmedPool* const pool = due.pop_front()) {
    pool->enlist();
    pool->trim();
  }
}

}  // namespace kvferry::base
