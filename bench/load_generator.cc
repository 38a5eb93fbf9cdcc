// kvferry-load: closed-loop or open-loop load on a memcached or Redis server, from one thread.
//
// With --verify it also proves that each reply belongs to its request, which the system tests use
// while servers freeze and die.
//
// Exit status:
//   0  The run is complete.
//   1  The arguments are wrong.
//   2  A connection could not be made.
//   3  A reply was wrong or a connection was lost, and --verify and --reconnect do not allow it.
//   4  Nothing arrived for --stall seconds.
#include "load/generator.h"
#include "load/options.h"

int main(int argc, char** argv) {
  const auto options = kvferry::load::parse_options(argc, argv);
  return options ? kvferry::load::Generator(*options).run() : 1;
}
