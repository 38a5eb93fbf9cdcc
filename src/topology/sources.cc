#include "topology/sources.h"

namespace kvferry::topology {

std::unique_ptr<Source> make_source(SourceContext /*context*/) { return nullptr; }

}  // namespace kvferry::topology
