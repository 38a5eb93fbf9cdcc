#include "core/net/uring_ring.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <numeric>
#include <string>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "core/base/check.h"
#include "core/net/loop.h"

namespace kvferry::net {
namespace {

// The sizes are modest, because ring memory counts against an ordinary user's locked-memory limit.
constexpr unsigned kSubmissions = 512;
constexpr unsigned kCompletions = 8192;
/// An interrupted submission is retried this often. A kernel that still refuses it is out of
/// memory.
constexpr int kSubmitTriesMax = 1000;
constexpr std::size_t kBufferRingMax = 32768;  // The kernel's limit.
/// IORING_FEAT_NO_IOWAIT and IORING_ENTER_NO_IOWAIT of Linux 6.15. Without the flag, a thread that
/// waits for a client counts as waiting for a disk.
constexpr unsigned kHasNoIowait = 1U << 17;
constexpr unsigned kEnterNoIowait = 1U << 7;

}  // namespace

base::Result<std::unique_ptr<UringRing>> UringRing::open(std::size_t receive_buffers,
                                                         const UringFeatures& features,
                                                         base::MemoryBudget& budget) {
  std::unique_ptr<UringRing> ring(new UringRing(features, budget));
  if (const int error = ring->set_up(); error != 0) {
    return uring_setup_error("cannot set up a ring", error);
  }
  const std::size_t count =
      std::bit_ceil(std::clamp<std::size_t>(receive_buffers, 2, kBufferRingMax));
  if (const int error = ring->add_buffers(count); error != 0) {
    return uring_setup_error("cannot register " + std::to_string(count) + " receive buffers",
                             error);
  }
  return ring;
}

int UringRing::set_up() noexcept {
  io_uring_params params{};
  params.cq_entries = kCompletions;
  // The ring is disabled until the first wait, so that the kernel takes the waiting thread as the
  // issuer, even if another thread opened the ring.
  params.flags = IORING_SETUP_CQSIZE | IORING_SETUP_R_DISABLED | IORING_SETUP_SUBMIT_ALL;
  if (features_.defer_taskrun) {
    params.flags |= IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN;
  }
  int result = io_uring_queue_init_params(kSubmissions, &ring_, &params);
  if (result == -EINVAL) {
    params = {};
    params.cq_entries = kCompletions;
    params.flags = IORING_SETUP_CQSIZE | IORING_SETUP_R_DISABLED;
    result = io_uring_queue_init_params(kSubmissions, &ring_, &params);
  }
  is_set_up_ = result == 0;
  wait_flags_ = IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG |
                ((params.features & kHasNoIowait) != 0 ? kEnterNoIowait : 0);
  if (is_set_up_ && ring_.sq.array != nullptr) {
    std::iota(ring_.sq.array, ring_.sq.array + params.sq_entries, 0U);  // As liburing 2.3 does.
  }
  return -result;
}

int UringRing::add_buffers(std::size_t count) noexcept {
  buffer_bytes_ = kRingBufferBytes;
  buffer_mask_ = io_uring_buf_ring_mask(static_cast<unsigned>(count));
  // One mapping holds the ring and then the buffers. It is populated now, so that the first burst
  // of load causes no page faults and does not grow the process.
  const std::size_t page = 4096;
  const std::size_t ring_bytes = (count * sizeof(io_uring_buf) + page - 1) / page * page;
  mapped_bytes_ = ring_bytes + count * buffer_bytes_;
  void* memory = mmap(nullptr, mapped_bytes_, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  if (memory == MAP_FAILED) {
    mapped_bytes_ = 0;
    return errno;
  }
  budget_.charge(mapped_bytes_);
  buffer_ring_ = static_cast<io_uring_buf_ring*>(memory);
  buffers_ = static_cast<char*>(memory) + ring_bytes;
  io_uring_buf_reg registration{};
  registration.ring_addr = reinterpret_cast<std::uintptr_t>(buffer_ring_);
  registration.ring_entries = static_cast<unsigned>(count);
  if (const int result = io_uring_register_buf_ring(&ring_, &registration, 0); result != 0) {
    return -result;
  }
  io_uring_buf_ring_init(buffer_ring_);
  for (unsigned id = 0; id < count; ++id) {
    return_buffer(id);
  }
  return 0;
}

UringRing::~UringRing() {
  if (is_set_up_) {
    io_uring_queue_exit(&ring_);
  }
  if (mapped_bytes_ != 0) {
    munmap(buffer_ring_, mapped_bytes_);
    budget_.release(mapped_bytes_);
  }
}

void UringRing::enable() noexcept {
  is_enabled_ = true;
  // liburing 2.3 declares a function for this but does not export it.
  const long result =
      ::syscall(SYS_io_uring_register, ring_.ring_fd, IORING_REGISTER_ENABLE_RINGS, nullptr, 0);
  KVF_CHECK(result == 0);
}

void UringRing::submit() noexcept {
  if (!is_enabled_) {
    enable();
  }
  // If this call is interrupted or short of memory, the next one submits the rest.
  io_uring_submit(&ring_);
  if (io_uring_sq_ready(&ring_) == 0) {
    gathers_used_ = 0;
  }
}

void UringRing::submit_all() noexcept {
  for (int i = 0; i < kSubmitTriesMax && io_uring_sq_ready(&ring_) != 0; ++i) {
    submit();
  }
  gathers_used_ = io_uring_sq_ready(&ring_) == 0 ? 0 : gathers_used_;
  KVF_CHECK(gathers_used_ < gathers_.size());
}

io_uring_sqe* UringRing::next_after_submit() noexcept {
  submit_all();
  io_uring_sqe* entry = io_uring_get_sqe(&ring_);
  KVF_CHECK(entry != nullptr);
  return entry;
}

void UringRing::submit_and_settle() noexcept {
  submit();
  io_uring_submit_and_get_events(&ring_);
}

/// liburing can pass the flag against iowait only from version 2.10 on, so this does without it.
int UringRing::submit_and_wait(unsigned completions, base::Nanos time_max) noexcept {
  if (!is_enabled_) [[unlikely]] {
    enable();
  }
  ring_.sq.sqe_head = ring_.sq.sqe_tail;
  __atomic_store_n(ring_.sq.ktail, ring_.sq.sqe_tail, __ATOMIC_RELEASE);
  __kernel_timespec time{.tv_sec = time_max / base::Seconds(1),
                         .tv_nsec = (time_max % base::Seconds(1)).count()};
  io_uring_getevents_arg limit{};
  limit.ts = time_max.count() > 0 ? reinterpret_cast<std::uintptr_t>(&time) : 0;
  const long result =
      ::syscall(SYS_io_uring_enter, ring_.ring_fd, io_uring_sq_ready(&ring_),
                time_max.count() == 0 ? 0 : completions, wait_flags_, &limit, sizeof(limit));
  if (io_uring_sq_ready(&ring_) == 0) [[likely]] {
    gathers_used_ = 0;
  }
  return result < 0 ? errno : 0;
}

bool UringRing::wait(base::Millis sleep_max) noexcept {
  // ETIME, EINTR, EBUSY and EAGAIN only end the wait. The last two ask us to reap completions
  // first.
  constexpr base::Millis kSleepMax = std::chrono::hours(24);  // Its nanoseconds must not overflow.
  return submit_and_wait(1, std::min(sleep_max, kSleepMax)) != EEXIST;
}

void UringRing::linger(base::Micros length) noexcept {
  // The wait ends early at this many completions, which is enough work for one iteration.
  constexpr unsigned kBatch = 256;
  submit_and_wait(kBatch, length);
}

bool UringRing::has_overflow() const noexcept {
  return (__atomic_load_n(ring_.sq.kflags, __ATOMIC_RELAXED) & IORING_SQ_CQ_OVERFLOW) != 0;
}

}  // namespace kvferry::net
