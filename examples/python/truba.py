"""Push and process Truba's tasks over HTTP, with only the standard library of Python 3.11.

This is an example to copy and change. docs/guides/other-languages.md explains what it has to do.
"""

import base64
import http.client
import json
import logging
import random
import signal
import threading
import time
import traceback
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

Fields = dict[str, Any]
log = logging.getLogger("truba")

# After these statuses, another try or another node may succeed.
RETRIED_STATUSES = {408, 421, 429, 502, 503, 504, 507}
# A pop and a read have no request id, and a repeated renewal should take effect again.
VERBS_WITHOUT_ID = {"queue.pop", "queue.task", "queue.extend"}
# A node closes the connection during a larger body, which would look like an outage.
BODY_MAX_BYTES = 8 * 2**20


class TrubaError(Exception):
    """A call has failed. `code` is one of the codes in docs/reference/errors.md."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code


class FatalError(Exception):
    """A handler raises this to make its task dead, without further attempts."""


@dataclass(frozen=True)
class Task:
    """One delivery of a task. `deliveries` is 1 for the first attempt."""

    number: int
    deliveries: int
    payload: bytes
    # The same in all attempts. Pass it to services that must not act twice.
    idempotency_key: str
    # Set when the lease is lost or the task is cancelled. A long handler should then raise.
    aborted: threading.Event = field(default_factory=threading.Event)

    def json(self) -> Any:
        """Parse the payload. Raises FatalError if it is not JSON, which no retry can change."""
        try:
            return json.loads(self.payload)
        except ValueError as error:
            raise FatalError(f"the payload is not JSON: {error}") from error


Handler = Callable[[Task], object]


class Truba:
    """A client of one server, or of the nodes of one cluster. Threads may share it."""

    def __init__(self, urls: Sequence[str], token: str | None = None, timeout: float = 30) -> None:
        """`timeout` is the number of seconds after which a call starts no further try."""
        if not urls or not all(url.startswith(("http://", "https://")) for url in urls):
            raise ValueError(f"urls is {urls!r}; give a list such as ['http://127.0.0.1:8080']")
        self._urls = [url.rstrip("/") for url in urls]
        self._current = 0
        self._timeout = timeout
        # A worker repeats its calls anyway, and must notice a stop between them.
        self._brief = min(timeout, 5)
        self._headers = {"Content-Type": "application/json"}
        if token:
            self._headers["Authorization"] = f"Bearer {token}"

    def call(
        self, verb: str, *, request_id: str = "", timeout: float | None = None, **fields: Any
    ) -> Fields:
        """Post `fields` to /v1/VERB, and try the nodes in turn until one of them answers.

        Raises TrubaError if the request is refused, or with UNKNOWNOUTCOME after the timeout.
        To repeat a write safely after that error, give both calls the same `request_id`.
        """
        headers = dict(self._headers)
        if verb not in VERBS_WITHOUT_ID:
            headers["Idempotency-Key"] = request_id or str(uuid.uuid4())
        body = json.dumps(fields).encode()
        if len(body) > BODY_MAX_BYTES:
            raise TrubaError("TOOLARGE", f"body is {len(body)} bytes; the limit is 8 MiB")
        timeout = self._timeout if timeout is None else timeout
        deadline = time.monotonic() + timeout
        while True:
            current = self._current
            url = f"{self._urls[current]}/v1/{verb}"
            try:
                return _post(url, body, headers, 5 + fields.get("waitMs", 0) / 1000)
            except (OSError, http.client.HTTPException) as error:
                self._current = (current + 1) % len(self._urls)
                if time.monotonic() >= deadline:
                    message = f"{url} has not succeeded in {timeout:g} s: {error}"
                    raise TrubaError("UNKNOWNOUTCOME", message) from error
            time.sleep(random.uniform(0.1, 0.3))

    def push(self, queue: str, value: object, **options: Any) -> int:
        """Add a task with `value` as JSON, and return its number. Options: `delayMs`, `key`, ..."""
        text = json.dumps(value, allow_nan=False)
        return int(self.call("queue.push", queue=queue, text=text, **options)["task"])

    def result(self, queue: str, number: int) -> Any:
        """Wait until a task ends, and return its result. The queue must have `keepMs`."""
        while True:
            task = self.call("queue.task", queue=queue, task=number, waitMs=10_000)
            if task["state"] == "done":
                return json.loads(base64.b64decode(task["result"])) if "result" in task else None
            if task["state"] not in ("waiting", "delayed", "leased"):
                reason = task.get("failures", [task])[-1].get("reason", "no reason was given")
                raise TrubaError("TASKFAILED", f"task {number} is {task['state']}: {reason}")

    def work(self, queue: str, handler: Handler, stop: threading.Event) -> None:
        """Run `handler` for one task at a time. Once `stop` is set, finish that task and return.

        The handler's return value is the task's result, and an exception fails the attempt.
        The worker waits for a missing queue or server. Other errors, such as WRONGPASS, end it.
        """
        while not stop.is_set():
            try:
                # An interrupted pop could strand a task, so a stop waits for this short one.
                answer = self.call("queue.pop", queue=queue, waitMs=2000, timeout=self._brief)
                for popped in answer["tasks"]:
                    self._process(queue, popped, handler, stop)
            except TrubaError as error:
                if error.code not in ("NOQUEUE", "LEASELOST", "UNKNOWNOUTCOME"):
                    raise
                log.warning("queue %s: %s", queue, error)
                time.sleep(1)

    def _process(self, queue: str, popped: Fields, handler: Handler, stop: threading.Event) -> None:
        """Run the handler and report its outcome, while another thread renews the lease."""
        held = {"queue": queue, "leases": [{"task": popped["task"], "lease": popped["lease"]}]}
        if stop.is_set():
            return self._settle("queue.nack", held | {"unstarted": True}, stop)
        payload = base64.b64decode(popped["payload"])
        task = Task(popped["task"], popped["deliveries"], payload, popped["uid"])
        settled = threading.Event()
        renewal = (held, popped["leaseMs"] / 1000, task.aborted, settled)
        threading.Thread(target=self._renew, args=renewal, daemon=True).start()
        try:
            try:
                result = handler(task)
            except Exception as error:
                log.exception("task %d of queue %s has failed", task.number, queue)
                return self._settle("queue.nack", held | _failure(error), stop)
            try:
                text = None if result is None else json.dumps(result, allow_nan=False)
                self._settle("queue.ack", held | {"text": text}, stop)
            except (TypeError, ValueError, TrubaError) as error:
                if isinstance(error, TrubaError) and error.code != "TOOLARGE":
                    raise
                # The work is done, so it must not run again.
                fatal = FatalError(f"its result cannot be stored: {error}")
                log.error("task %d of queue %s is dead: %s", task.number, queue, fatal)
                self._settle("queue.nack", held | _failure(fatal), stop)
        finally:
            settled.set()

    def _renew(
        self, held: Fields, seconds: float, aborted: threading.Event, settled: threading.Event
    ) -> None:
        """Renew after a third of the lease, which leaves two thirds for the tries."""
        while not settled.wait(seconds / 3):
            try:
                if self.call("queue.extend", timeout=seconds * 2 / 3, **held).get("stopping"):
                    aborted.set()
            except TrubaError:
                return aborted.set()

    def _settle(self, verb: str, fields: Fields, stop: threading.Event) -> None:
        """Send an ack or nack. It outlasts an outage of any length, unless the worker stops."""
        request_id = str(uuid.uuid4())
        while True:
            try:
                self.call(verb, request_id=request_id, timeout=self._brief, **fields)
                return
            except TrubaError as error:
                if error.code != "UNKNOWNOUTCOME" or stop.is_set():
                    raise
                log.warning("queue %s: %s", fields["queue"], error)


def stop_on_signals() -> threading.Event:
    """Return an event that SIGTERM and SIGINT set. Call this in the main thread."""
    stop = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    return stop


def _post(url: str, body: bytes, headers: dict[str, str], timeout: float) -> Fields:
    """Make one try. Raises TrubaError if the failure is final, else OSError or HTTPException."""
    try:
        response = urllib.request.urlopen(urllib.request.Request(url, body, headers), None, timeout)
    except urllib.error.HTTPError as refusal:
        response = refusal
    with response:
        status, content = response.status, response.read()
    try:
        answer: Fields = json.loads(content)
        if status == 200:
            return answer
        error = TrubaError(answer["code"], answer["detail"])
    except (ValueError, KeyError, TypeError):
        # A proxy has answered, or the URL is not that of a node.
        error = TrubaError("BADANSWER", f"{url} has sent status {status} and {content[:200]!r}")
    if status in RETRIED_STATUSES and error.code != "QUEUEFULL":
        raise ConnectionError(error)
    raise error


def _failure(error: Exception) -> Fields:
    """Return the fields of the nack that reports `error`. The node chooses the delay."""
    fields: Fields = {
        "reason": f"{type(error).__name__}: {error}"[:1024],
        # The node keeps the first 2 KiB, but Python prints the innermost frame last.
        "stack": "".join(traceback.format_tb(error.__traceback__, limit=-6)),
    }
    if isinstance(error, FatalError):
        fields["dead"] = True
    return fields
