#include "store/flash/reader.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <sys/eventfd.h>
#include <sys/uio.h>
#include <unistd.h>
#include <utility>

#include "core/base/check.h"
#include "store/flash/format.h"
#include "store/flash/log.h"
#include "store/flash/log_parts.h"
#include "store/flash/threads.h"

namespace kvferry::flash {

namespace {

/// Larger entries always go through the engine, which bounds the memory of try_read().
constexpr std::size_t kDirectBytesMax = std::size_t{256} << 10;

/// A read that is at the disk.
struct ReadSlot : ReadJob {
  Read* read = nullptr;  // Null after a cancellation.
  Entry entry{};
  std::uint64_t units = 0;
};

/// Returns the mask of the first `count` adjacent units that are not in `used`, or 0.
std::uint64_t find_free_units(std::uint64_t used, std::size_t count) noexcept {
  const std::uint64_t run = ~std::uint64_t{0} >> (kReadsMax - count);
  for (std::size_t first = 0; first + count <= kReadsMax; ++first) {
    if ((used & run << first) == 0) {
      return run << first;
    }
  }
  return 0;
}

}  // namespace

/// The buffer consists of kReadsMax units. A read takes adjacent units, and the first one's slot.
struct Reader::State {
  static_assert(kReadsMax == 64, "used_units has a bit for each unit");

  State(LogParts& log_parts, int event_descriptor)
      : parts(log_parts),
        descriptor(event_descriptor),
        unit_bytes((std::max(parts.disk.entry_bytes_max(), kReadBufferBytesMin) + kReadsMax - 1) /
                   kReadsMax),
        buffer(std::make_unique_for_overwrite<char[]>(unit_bytes * kReadsMax)) {}

  void count_ended() const noexcept {
    parts.disk.counts().io_queue.fetch_sub(1, std::memory_order_relaxed);
  }

  LogParts& parts;
  const int descriptor;
  const std::size_t unit_bytes;
  std::unique_ptr<char[]> buffer;
  std::unique_ptr<char[]> direct_buffer;  // Null if try_read() does not read.
  std::unique_ptr<ReadEngine> engine;
  std::uint64_t used_units = 0;
  std::array<ReadSlot, kReadsMax> slots{};
  base::List<Read, ReadTag> waiting;
  bool uses_uring = false;
};

base::Result<std::unique_ptr<Reader>> Reader::create(Log& log, const ReaderOptions& options) {
  const int descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (descriptor < 0) {
    return base::Error::from_errno("cannot create an eventfd for reads from flash", errno);
  }
  auto state = std::make_unique<State>(*log.parts_, descriptor);
#ifndef KVF_WITHOUT_URING
  if (options.may_use_uring) {
    state->engine = make_ring_engine(descriptor);
    state->uses_uring = state->engine != nullptr;
  }
#endif
  if (!state->uses_uring) {
    state->engine = state->parts.read_threads.make_engine(descriptor);
  }
  if (options.tries_page_cache) {
    state->direct_buffer = std::make_unique_for_overwrite<char[]>(kDirectBytesMax);
  }
  return std::make_unique<Reader>(std::move(state));
}

Fetched Log::read_blocking(const Entry& entry, std::string& buffer) {
  buffer.resize(stored_bytes(entry));
  const ReadOutcome outcome = read_fully(parts_->disk.files().extent_of(entry.location), buffer);
  return parts_->disk.verify(entry, buffer, outcome.error);
}

Reader::Reader(std::unique_ptr<State> state) : state_(std::move(state)) {}

Reader::~Reader() {
  State& state = *state_;
  state.parts.writer.remove_waiter(state.descriptor);
  while (Read* const read = state.waiting.pop_front()) {
    read->is_pending_ = false;
    state.count_ended();
  }
  while (state.used_units != 0) {
    if (const auto* const slot = static_cast<ReadSlot*>(state.engine->take()); slot != nullptr) {
      if (slot->read != nullptr) {
        slot->read->is_pending_ = false;
      }
      state.used_units &= ~slot->units;
      state.count_ended();
    } else {
      state.engine->wait();
    }
  }
  state.engine.reset();
  static_cast<void>(close(state.descriptor));
}

int Reader::descriptor() const noexcept {
  return state_->descriptor;
}

bool Reader::uses_uring() const noexcept {
  return state_->uses_uring;
}

std::optional<Fetched> Reader::try_read(const Entry& entry) {
  State& state = *state_;
  const std::size_t bytes = stored_bytes(entry);
  if (state.direct_buffer == nullptr || bytes > kDirectBytesMax) {
    return std::nullopt;
  }
  const Extent from = state.parts.disk.files().extent_of(entry.location);
  const iovec part{state.direct_buffer.get(), bytes};
  const ssize_t result =
      preadv2(from.descriptor, &part, 1, static_cast<off_t>(from.offset), RWF_NOWAIT);
  if (std::cmp_equal(result, bytes)) {
    return state.parts.disk.verify(entry, {state.direct_buffer.get(), bytes}, 0);
  }
  if (result < 0 && (errno == EOPNOTSUPP || errno == ENOSYS)) {
    state.direct_buffer.reset();
  }
  return std::nullopt;
}

void Reader::start(Read& read, const Entry& entry) {
  KVF_CHECK(!read.is_pending_ && stored_bytes(entry) <= state_->parts.disk.entry_bytes_max());
  read.entry_ = entry;
  read.is_pending_ = true;
  state_->parts.disk.counts().io_queue.fetch_add(1, std::memory_order_relaxed);
  state_->waiting.push_back(read);
  submit_waiting();
}

void Reader::submit_waiting() {
  State& state = *state_;
  while (Read* const read = state.waiting.front()) {
    const std::size_t bytes = stored_bytes(read->entry_);
    const std::uint64_t units =
        find_free_units(state.used_units, (bytes + state.unit_bytes - 1) / state.unit_bytes);
    if (units == 0) {
      return;
    }
    read->unlink();
    state.used_units |= units;
    const auto first = static_cast<std::size_t>(std::countr_zero(units));
    ReadSlot& slot = state.slots[first];
    slot.read = read;
    slot.entry = read->entry_;
    slot.units = units;
    slot.from = state.parts.disk.files().extent_of(slot.entry.location);
    slot.buffer = {state.buffer.get() + first * state.unit_bytes, bytes};
    state.engine->submit(slot);
  }
}

void Reader::cancel(Read& read) noexcept {
  if (!std::exchange(read.is_pending_, false)) {
    return;
  }
  if (read.is_linked()) {
    read.unlink();
    state_->count_ended();
    return;
  }
  for (ReadSlot& slot : state_->slots) {
    slot.read = slot.read == &read ? nullptr : slot.read;
  }
}

void Reader::poll() {
  State& state = *state_;
  eventfd_t signals = 0;
  static_cast<void>(eventfd_read(state.descriptor, &signals));
  for (std::size_t i = 0; i < kReadsMax; ++i) {
    auto* const slot = static_cast<ReadSlot*>(state.engine->take());
    if (slot == nullptr) {
      return;
    }
    state.count_ended();
    if (Read* const read = std::exchange(slot->read, nullptr); read != nullptr) {
      read->is_pending_ = false;
      read->on_fetched(state.parts.disk.verify(
          slot->entry, {slot->buffer.data(), slot->buffer.size()}, slot->error));
    }
    state.used_units &= ~slot->units;
    submit_waiting();
  }
  // Yield to the worker's other work. The signal makes the loop call poll() again.
  signal_descriptor(state.descriptor);
}

void Reader::notify_on_room() {
  state_->parts.writer.add_waiter(state_->descriptor);
}

}  // namespace kvferry::flash
