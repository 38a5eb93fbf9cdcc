#include "store/durable/engine/tables.h"

namespace kvferry::durable {

bool is_damage(std::string_view error_text) noexcept {
  return error_text.find("Corruption: ") != std::string_view::npos ||
         error_text.find("While pread ") != std::string_view::npos;
}

#ifdef KVF_WITHOUT_ROCKSDB
base::Result<void> Tables::load_library() {
  return base::Error(base::ErrorCode::Unsupported,
                     "this kvferry was built without RocksDB, which a durable store needs; "
                     "install RocksDB's development package and build again");
}

base::Result<std::unique_ptr<Tables>> Tables::open(const Options& /*options*/) {
  return load_library().error();
}
#endif

}  // namespace kvferry::durable
