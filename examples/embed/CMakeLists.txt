cmake_minimum_required(VERSION 4.4)
project(greeter LANGUAGES CXX)

find_package(kvferry REQUIRED)
add_executable(greeter greeter.cc)
target_link_libraries(greeter PRIVATE kvferry::kvferry)
