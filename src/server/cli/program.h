// Decides between serving and the subcommands.
#pragma once

namespace kvferry::cli {

/// Takes the arguments of main(), and returns the exit status.
int run_program(int argc, char** argv);

}  // namespace kvferry::cli
