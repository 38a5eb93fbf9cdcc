#!/bin/sh
# Prints how many jobs may run at once: as many as the available memory holds, also in a container, but at least one.
#
# Usage: tools/jobs.sh MEBIBYTES_PER_JOB [JOBS_MAX [ROOT]]     JOBS_MAX is the number of CPUs, and ROOT has proc/ and sys/.
set -u
job_mib=$1 jobs=${2:-$(nproc)} root=${3:-}

# limit NUMBER UNITS_PER_MEBIBYTE
limit() {
  case $1 in '' | *[!0-9]*) return ;; esac
  [ $(($1 / $2 / job_mib)) -ge "$jobs" ] || jobs=$(($1 / $2 / job_mib))
}

limit "$(sed -n 's/^MemAvailable: *\([0-9]*\) kB/\1/p' "$root/proc/meminfo" 2>/dev/null)" 1024
# The limits of this process's control group and of its ancestors all apply, in version 2 and in version 1.
for group in / $(sed -n 's/^[0-9]*:\(memory\)\{0,1\}:\//\//p' "$root/proc/self/cgroup" 2>/dev/null); do
  while [ "$group" != "${group%/*}" ]; do
    limit "$(cat "$root/sys/fs/cgroup$group/memory.max" 2>/dev/null)" 1048576
    limit "$(cat "$root/sys/fs/cgroup/memory$group/memory.limit_in_bytes" 2>/dev/null)" 1048576
    group=${group%/*}
  done
done
echo $((jobs > 0 ? jobs : 1))
