# Micro-benchmarks and the load generator.

# Stands alone, so that the system tests can also build it with one call of the compiler. The folder is searched for
# quoted includes only: as an ordinary include folder its script "compare" would hide the header <compare>.
add_executable(kvferry-load load_generator.cc load/clients.cc load/generator.cc load/options.cc load/poller.cc load/report.cc
  load/resp_traffic.cc load/socket.cc load/traffic.cc)
target_compile_options(kvferry-load PRIVATE "SHELL:-iquote \"${CMAKE_CURRENT_SOURCE_DIR}\"")
target_link_libraries(kvferry-load PRIVATE kvf_flags)

add_executable(kvferry-delay delay_relay.cc load/poller.cc load/socket.cc)
target_compile_options(kvferry-delay PRIVATE "SHELL:-iquote \"${CMAKE_CURRENT_SOURCE_DIR}\"")
target_link_libraries(kvferry-delay PRIVATE kvf_flags)

add_executable(placement_bench placement_bench.cc)
target_link_libraries(placement_bench PRIVATE kvf_placement benchmark::benchmark)

add_executable(memcache_parser_bench memcache_parser_bench.cc)
target_link_libraries(memcache_parser_bench PRIVATE kvf_memcache benchmark::benchmark)

add_executable(redis_commands_bench redis_commands_bench.cc)
target_link_libraries(redis_commands_bench PRIVATE kvf_redis_commands benchmark::benchmark benchmark::benchmark_main)

add_executable(link_bench link_bench.cc)
target_link_libraries(link_bench PRIVATE kvf_backend benchmark::benchmark benchmark::benchmark_main)

add_executable(store_bench store_bench.cc)
target_link_libraries(store_bench PRIVATE kvf_store benchmark::benchmark)

add_executable(script_route_bench script_route_bench.cc)
target_link_libraries(script_route_bench PRIVATE kvf_lua benchmark::benchmark benchmark::benchmark_main)

add_executable(wide_get_bench wide_get_bench.cc)
target_link_libraries(wide_get_bench PRIVATE kvf_lua benchmark::benchmark benchmark::benchmark_main)

add_executable(hit_ratio_bench hit_ratio_bench.cc hits/policy.cc hits/trace.cc)
target_compile_options(hit_ratio_bench PRIVATE "SHELL:-iquote \"${CMAKE_CURRENT_SOURCE_DIR}\"")
target_link_libraries(hit_ratio_bench PRIVATE kvf_store)

# Stands alone as kvferry-load does.
add_executable(kvferry-hits hits_client.cc hits/trace.cc)
target_compile_options(kvferry-hits PRIVATE "SHELL:-iquote \"${CMAKE_CURRENT_SOURCE_DIR}\"")
target_link_libraries(kvferry-hits PRIVATE kvf_flags)
