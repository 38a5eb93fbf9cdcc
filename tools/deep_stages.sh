# shellcheck shell=bash
# The stages of `./test --all` for slow tests, scenarios, sanitizers, upgrades, current libraries and fuzzers. ./test sources this file,
# and supplies the other functions.

# Sanitizers end the program at the first finding, with a status that no test takes for success.
export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_stack_use_after_return=1:strict_string_checks=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1}

# ThreadSanitizer cannot place its shadow memory when the kernel randomizes addresses more than it knows; then
# the programs run without randomization.
wrapper=()
prepare_sanitizer() {
  wrapper=()
  [ "$1" = tsan ] || return 0
  local probe=build/tsan/probe
  mkdir -p build/tsan
  echo 'int main() { return 0; }' > $probe.cc && g++ -fsanitize=thread $probe.cc -o $probe || return 1

  for _ in 1 2 3 4 5 6 7 8; do
    if ! $probe 2>/dev/null; then
      wrapper=(setarch "$(uname -m)" -R)
      echo "ThreadSanitizer needs programs without address randomization here (setarch -R)."
      "${wrapper[@]}" $probe
      return
    fi
  done
}

week=$(($(date +%s) / (7 * 86400)))
quarter=${quarter:-$((week % 4 + 1))}
# Of the sorted lines of its input, this prints the quick tests and every fourth of the others.
select_quarter() {
  LC_ALL=C sort -u | awk -v quarter="$quarter" 'NR == FNR { quick[$0]; next } $0 in quick || quarter == "all" || n++ % 4 + 1 == quarter' tests/quick.txt -
}
selected_files() { printf '%s\n' tests/system/*/test_*.py | select_quarter; }

sanitized_unit_tests() {
  local unit_programs left_out='sim_test$'
  echo "This runs the quick tests, and quarter $quarter of the others."
  if [ "$1" = tsan ]; then
    echo "Skipped the simulations and the fuzz corpora, which have only one thread."
    left_out+='|_fuzz$'
  fi
  prepare_sanitizer "$1" && cmake --preset "$1" >/dev/null || return 1
  mapfile -t unit_programs < <(ninja -C "build/$1" -t targets all | sed -En '/^cmake_/d; s/^([a-z_]+_(test|fuzz)): phony$/\1/p' | select_quarter | grep -vE "$left_out")
  unit_programs+=(kvferry)
  short_unit_tests "$1" "${wrapper[@]}"
}
# Under AddressSanitizer, all simulations together take hours on two CPUs. Each week therefore has its own share of them.
simulation_shares=32
sanitized_simulations() {
  local share=()
  if [ "$quarter" != all ]; then
    echo "This runs one in $simulation_shares of the simulations; --quarter all runs each."
    share=(--tests-information "$((week % simulation_shares + 1)),,$simulation_shares")
  fi
  cmake --preset asan >/dev/null && cmake --build --preset asan -- sim_test convergence_sim_test && run_simulations asan "${share[@]}"
}
sanitized_system_tests() {
  local system_files
  mapfile -t system_files < <(selected_files | grep -vxF "$large_values")
  prepare_sanitizer "$1" && KVFERRY_DIFFERENTIAL_COMMANDS=${KVFERRY_DIFFERENTIAL_COMMANDS:-5000} system_tests "$1" "${wrapper[@]}" &&
    { [ "$1" != asan ] || { play_generated_routes && play_generated_trees; }; }
}
sanitized_large_values() {
  [[ $(selected_files) == *"$large_values"* ]] || { echo "Skipped, because these tests are not in quarter $quarter."; return; }
  prepare_sanitizer "$1" && only_large_values system_tests "$1" "${wrapper[@]}"
}

# The large values and copies have stages of their own.
slow_tests() { build release && PYTEST_ADDOPTS="-m slow" without_large_values long_system_tests; }

# Each week has seeds of its own.
scenarios_per_week=60
play_scenarios() {
  build release && tests/scenarios/play $((week * scenarios_per_week)) --count $scenarios_per_week
}

routes_per_week=600
play_generated_routes() {
  KVFERRY_BINARY=build/asan/kvferry tests/system/lua/generated_routes/play $((week * routes_per_week)) --count $routes_per_week
}

trees_per_week=500
play_generated_trees() {
  KVFERRY_BINARY=build/asan/kvferry tests/system/routes/generated_trees/play $((week * trees_per_week)) --count $trees_per_week
}

upgrade_tests() {
  local system_files old=${KVFERRY_OLD_BINARY:-}
  mapfile -t system_files < <(grep -l OLD_BINARY tests/system/*/test_*.py)
  [ -n "$old" ] || old=$(tools/build_release.sh) || return 1
  build release && KVFERRY_OLD_BINARY=$old system_tests release
}

# Newer distributions have these versions sooner or later, and their defaults differ from those of Debian 12.
tests_with_current_libraries() {
  local unit_programs=("${quick_programs[@]}" net_test durable_test kvferry) system_files
  if ! command -v micromamba >/dev/null; then
    echo "Skipped, because the libraries come from conda-forge, and micromamba is not on the PATH."
    return
  fi
  mapfile -t system_files < <(printf '%s\n' "${quick_files[@]}" tests/system/*/test_*{_names,tls,durable_commands}.py tests/system/*/test_dns_*.py | grep -v "readme\|released" | sort -u)
  micromamba create --yes --quiet --no-rc --override-channels -c conda-forge -p "$PWD/build/current-libraries" c-ares openssl liburing rocksdb &&
    micromamba list -p "$PWD/build/current-libraries" | grep -E ' (c-ares|openssl|liburing|rocksdb) ' &&
    unit_tests current && system_tests current
}

# An input that fails is left in build/fuzz, beside the target's log.
run_fuzzers() {
  local program name options
  for program in build/fuzz/fuzz/*_fuzz; do
    name=$(basename "$program" _fuzz)
    options=("-max_total_time=${KVFERRY_FUZZ_SECONDS:-30}" "-artifact_prefix=build/fuzz/$name-")
    [ ! -f "fuzz/$name.dict" ] || options+=("-dict=fuzz/$name.dict")
    mkdir -p "build/fuzz/found/$name"
    "$program" "${options[@]}" "build/fuzz/found/$name" "fuzz/corpus/$name" 2>"build/fuzz/$name.log" || { tail -n 60 "build/fuzz/$name.log"; return 1; }
    echo "$name: $(tail -n 1 "build/fuzz/$name.log")"
  done
}
