#include "store/cache/loan.h"

#include <bit>

#include "core/base/check.h"
#include "store/cache/flash_mover.h"
#include "store/cache/store.h"

namespace kvferry::store {

namespace {

const Loan*& innermost_loan() noexcept {
  static thread_local const Loan* loan = nullptr;
  return loan;
}

}  // namespace

Loan::Loan(Store& store, const Lender* lender) noexcept
    : store_(store), lender_(lender), outer_(innermost_loan()) {
  KVF_CHECK(store.mover_ != nullptr);
  innermost_loan() = this;
}

Loan::~Loan() {
  KVF_CHECK(innermost_loan() == this);
  innermost_loan() = outer_;
  LoanCounts& loans = store_.mover_->loans();
  for (std::size_t word = 0; word < counted_.size(); ++word) {
    for (std::uint64_t bits = counted_[word]; bits != 0; bits &= bits - 1) {
      const auto bit = static_cast<std::size_t>(std::countr_zero(bits));
      loans.counts[word * kWordBits + bit].fetch_sub(1, std::memory_order_relaxed);
    }
  }
}

std::optional<flash::Entry> Loan::locate(const Key& key, base::Instant now) {
  const std::size_t slot = LoanCounts::slot_of(key);
  const std::uint64_t bit = std::uint64_t{1} << slot % kWordBits;
  if ((counted_[slot / kWordBits] & bit) == 0) {
    counted_[slot / kWordBits] |= bit;
    store_.mover_->loans().counts[slot].fetch_add(1, std::memory_order_relaxed);
  }
  return store_.locate(key, now);
}

std::optional<std::string_view> Loan::borrow(const flash::Entry& entry) noexcept {
  std::optional<std::string_view> value;
  for (const Loan* loan = innermost_loan(); loan != nullptr && !value; loan = loan->outer_) {
    value = loan->lender_ != nullptr ? loan->lender_->find(entry) : std::nullopt;
  }
  KVF_CHECK(!value || value->size() == entry.value_bytes);
  return value;
}

}  // namespace kvferry::store
