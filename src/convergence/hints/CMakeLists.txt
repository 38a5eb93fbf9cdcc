kvferry_library(convergence_hints
  SOURCES
    hint_directory.cc
    hint_files.cc
    hint_format.cc
    memory_hints.cc
    open_hints.cc
  HEADERS
    hint_directory.h
    hint_files.h
    hint_format.h
    hint_queues.h
    memory_hints.h
    open_hints.h
  DEPS base placement ring_topology convergence_model
  LIBS Threads::Threads
  TESTS
    hint_files_test.cc
    hint_format_test.cc
    memory_hints_test.cc
    open_hints_test.cc)
