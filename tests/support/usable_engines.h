// Selects the I/O engines that this build and this kernel have.
#pragma once

#include <iostream>
#include <vector>

#include "core/net/uring_support.h"

namespace kvferry::net {

template <typename Engine>
std::vector<Engine> usable_engines(std::vector<Engine> engines) {
  if (const auto found = probe_uring(0); !found) {
    std::cerr << "The tests of io_uring are left out. " << found.error().text() << '\n';
    std::erase_if(engines, [](const Engine& engine) { return engine.io == Io::Uring; });
  }
  return engines;
}

}  // namespace kvferry::net
