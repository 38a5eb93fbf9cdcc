#include "server/cli/program.h"

int main(int argc, char** argv) {
  return kvferry::cli::run_program(argc, argv);
}
