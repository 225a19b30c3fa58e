import os
import sys

from truba import FatalError, Task, Truba, stop_on_signals


def send_mail(task: Task) -> dict[str, str]:
    address = task.json()["to"]
    if "@" not in address:
        raise FatalError(f"{address} is not a mail address")
    print(f"sending to {address}, attempt {task.deliveries}", flush=True)
    return {"sent": address}


db = Truba(sys.argv[1:] or ["http://127.0.0.1:8080"], os.environ.get("TRUBA_TOKEN"))
db.work("mails", send_mail, stop_on_signals())
