cmake_minimum_required(VERSION 3.25)
project(greeter LANGUAGES CXX)

find_package(kvferry REQUIRED)
add_executable(greeter greeter.cc)
target_link_libraries(greeter PRIVATE kvferry::kvferry)
