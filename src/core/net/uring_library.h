// Includes liburing, and adds what the versions 2.1 and 2.2 lack. The numbers and layouts are the
// kernel's, and the probe finds out whether the running kernel knows them.
#pragma once

#include <cerrno>
#include <cstdint>
#include <liburing.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef IORING_SETUP_SUBMIT_ALL  // Before 2.2.
#define IORING_SETUP_SUBMIT_ALL (1U << 7)
#define IOSQE_CQE_SKIP_SUCCESS (1U << 6)
#define IORING_CQE_F_MORE (1U << 1)

struct io_uring_buf {
  std::uint64_t address;
  std::uint32_t bytes;
  std::uint16_t id;
  std::uint16_t ring_tail;  // Only in the first entry.
};
using io_uring_buf_ring = io_uring_buf;
struct io_uring_buf_reg {
  std::uint64_t ring_addr;
  std::uint32_t ring_entries;
  std::uint32_t zeros[7];
};

inline int io_uring_register_buf_ring(io_uring* ring, io_uring_buf_reg* buffers, unsigned) {
  constexpr unsigned kRegisterBufferRing = 22;
  return ::syscall(SYS_io_uring_register, ring->ring_fd, kRegisterBufferRing, buffers, 1) < 0
             ? -errno
             : 0;
}
inline int io_uring_buf_ring_mask(unsigned count) {
  return static_cast<int>(count) - 1;
}
inline void io_uring_buf_ring_init(io_uring_buf* first) {
  first->ring_tail = 0;
}
inline void io_uring_buf_ring_add(io_uring_buf* first, void* memory, unsigned bytes,
                                  std::uint16_t id, int mask, int ahead) {
  io_uring_buf& entry = first[(first->ring_tail + ahead) & mask];
  entry.address = reinterpret_cast<std::uintptr_t>(memory);
  entry.bytes = bytes;
  entry.id = id;
}
inline void io_uring_buf_ring_advance(io_uring_buf* first, int count) {
  __atomic_store_n(&first->ring_tail, static_cast<std::uint16_t>(first->ring_tail + count),
                   __ATOMIC_RELEASE);
}
inline void io_uring_sqe_set_data64(io_uring_sqe* entry, std::uint64_t tag) {
  entry->user_data = tag;
}
inline void io_uring_prep_cancel64(io_uring_sqe* entry, std::uint64_t tag, int flags) {
  io_uring_prep_cancel(entry, reinterpret_cast<void*>(tag), flags);
}
inline void io_uring_prep_multishot_accept(io_uring_sqe* entry, int listener, sockaddr* peer,
                                           socklen_t* peer_bytes, int flags) {
  constexpr std::uint16_t kStaysArmed = 1;
  io_uring_prep_accept(entry, listener, peer, peer_bytes, flags);
  entry->ioprio = kStaysArmed;
}
inline int io_uring_submit_and_wait_timeout(io_uring* ring, io_uring_cqe** first, unsigned count,
                                            __kernel_timespec* limit, sigset_t* signals) {
  const int submitted = io_uring_submit(ring);
  return submitted < 0 ? submitted : io_uring_wait_cqes(ring, first, count, limit, signals);
}
#endif

#ifndef IORING_SETUP_DEFER_TASKRUN  // Before 2.3.
#define IORING_SETUP_SINGLE_ISSUER (1U << 12)
#define IORING_SETUP_DEFER_TASKRUN (1U << 13)

inline void io_uring_prep_recv_multishot(io_uring_sqe* entry, int socket, void* memory,
                                         std::size_t bytes, int flags) {
  constexpr std::uint16_t kStaysArmed = 2;
  io_uring_prep_recv(entry, socket, memory, bytes, flags);
  entry->ioprio = kStaysArmed;
}
inline int io_uring_submit_and_get_events(io_uring* ring) {
  const int submitted = io_uring_submit(ring);
  return ::syscall(SYS_io_uring_enter, ring->ring_fd, 0, 0, IORING_ENTER_GETEVENTS, nullptr, 0) < 0
             ? -errno
             : submitted;
}
#endif
