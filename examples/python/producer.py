import os
import sys

from truba import Truba

db = Truba(sys.argv[1:] or ["http://127.0.0.1:8080"], os.environ.get("TRUBA_TOKEN"))
db.call("queue.create", queue="mails", ifAbsent=True, maxDeliveries=5, keepMs=3_600_000)

number = db.push("mails", {"to": "ann@example.com"})
print(db.result("mails", number))
