// The read engine that gives each reader a small io_uring of its own.
#include <cerrno>
#include <liburing.h>

#include "core/base/check.h"
#include "store/flash/read_engine.h"
#include "store/flash/reader.h"
#include "store/flash/threads.h"

namespace kvferry::flash {

namespace {

class RingEngine final : public ReadEngine {
 public:
  explicit RingEngine(int event_descriptor) : event_descriptor_(event_descriptor) {}
  RingEngine(const RingEngine&) = delete;
  RingEngine& operator=(const RingEngine&) = delete;
  ~RingEngine() override {
    if (has_ring_) {
      io_uring_queue_exit(&ring_);
    }
  }

  bool open() {
    has_ring_ = io_uring_queue_init(kReadsMax, &ring_, 0) == 0;
    // This feature and IORING_OP_READ came with the same kernel.
    return has_ring_ && (ring_.features & IORING_FEAT_RW_CUR_POS) != 0 &&
           io_uring_register_eventfd(&ring_, event_descriptor_) == 0;
  }

  void submit(ReadJob& job) override {
    job.done_bytes = 0;
    job.error = 0;
    submit_rest(job);
  }

  ReadJob* take() override {
    flush();
    io_uring_cqe* completion = nullptr;
    while (io_uring_peek_cqe(&ring_, &completion) == 0) {
      ReadJob& job = *static_cast<ReadJob*>(io_uring_cqe_get_data(completion));
      const int result = completion->res;
      io_uring_cqe_seen(&ring_, completion);
      if (result > 0) {
        job.done_bytes += static_cast<std::size_t>(result);
      } else if (result != -EINTR && result != -EAGAIN) {
        job.error = result == 0 ? ENODATA : -result;
      }
      if (job.error != 0 || job.done_bytes == job.buffer.size()) {
        return &job;
      }
      submit_rest(job);
    }
    return nullptr;
  }

  void wait() override { static_cast<void>(io_uring_submit_and_wait(&ring_, 1)); }

 private:
  void submit_rest(ReadJob& job) {
    io_uring_sqe* const request = io_uring_get_sqe(&ring_);
    KVF_CHECK(request != nullptr);
    const std::span<char> rest = job.buffer.subspan(job.done_bytes);
    io_uring_prep_read(request, job.from.descriptor, rest.data(),
                       static_cast<unsigned>(rest.size()), job.from.offset + job.done_bytes);
    io_uring_sqe_set_data(request, &job);
    flush();
  }

  void flush() {
    if (io_uring_sq_ready(&ring_) == 0) {
      return;
    }
    static_cast<void>(io_uring_submit(&ring_));
    if (io_uring_sq_ready(&ring_) != 0) {
      // The kernel is short of memory. The next take() tries again.
      signal_descriptor(event_descriptor_);
    }
  }

  const int event_descriptor_;
  io_uring ring_{};
  bool has_ring_ = false;
};

}  // namespace

std::unique_ptr<ReadEngine> make_ring_engine(int event_descriptor) {
  auto engine = std::make_unique<RingEngine>(event_descriptor);
  if (!engine->open()) {
    return nullptr;
  }
  return engine;
}

}  // namespace kvferry::flash
