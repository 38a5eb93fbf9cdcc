"""An ordinary RQ application, which knows nothing about rings. `examples/ring/demo --jobs` runs it.

Usage: python3 job_queue.py work URL
       python3 job_queue.py enqueue URL COUNT
"""

import sys
import time

from redis import Redis
from rq import Queue, Worker, get_current_job


def send_invoice(number: int) -> None:
    time.sleep(0.01)
    get_current_job().connection.rpush("sent", number)


def main() -> None:
    match sys.argv[1:]:
        case ["work", url]:
            Worker(["invoices"], connection=Redis.from_url(url)).work()
        case ["enqueue", url, count] if count.isdecimal():
            queue = Queue("invoices", connection=Redis.from_url(url))
            for number in range(int(count)):
                queue.enqueue("job_queue.send_invoice", number)
            print(f"{count} jobs acknowledged")
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
