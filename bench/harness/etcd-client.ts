/**
 * Put and Range of etcd's gRPC API, written as HTTP/2 frames (RFC 9113) on one socket. Client and
 * servers share the cores, so a heavy client would slow etcd down. It is for small values only.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";

const kinds = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 } as const;
/** Flags; END_STREAM and ACK are one bit. */
const last = 1;
const endHeaders = 4;
const frameHeadBytes = 9;

interface Call {
  body?: Buffer;
  resolve(body: Buffer): void;
  reject(error: Error): void;
}

export class EtcdClient {
  readonly #socket: Socket;
  readonly #calls = new Map<number, Call>();
  #stream = -1;
  #unsent = "";
  #unread: Buffer = Buffer.alloc(0);

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      for (const call of this.#calls.values()) call.reject(new Error("etcd closed the connection"));
    });
    this.#send(`PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${frame(kinds.settings, 0, 0, "")}`);
    // A 1 GiB window is more than one run needs.
    this.#send(frame(kinds.windowUpdate, 0, 0, u32(2 ** 30)));
  }

  static async connect(port: number): Promise<EtcdClient> {
    const socket = connect({ host: "127.0.0.1", port, noDelay: true });
    await once(socket, "connect");
    return new EtcdClient(socket);
  }

  put(key: string, value: string): Promise<Buffer> {
    return this.#call("Put", field(1, key) + field(2, value));
  }

  /** A linearizable read. Resolves with the encoded response, which contains the value. */
  range(key: string): Promise<Buffer> {
    return this.#call("Range", field(1, key));
  }

  close(): void {
    this.#socket.destroy();
  }

  #call(method: string, message: string): Promise<Buffer> {
    const stream = (this.#stream += 2);
    const path = `/etcdserverpb.KV/${method}`;
    // RFC 7541: POST and http from the static table; path, authority and content type as literals.
    const headers = `\x83\x86\x04${sized(path)}\x01${sized("etcd")}\x0f\x10${sized("application/grpc")}`;
    this.#send(frame(kinds.headers, endHeaders, stream, headers));
    this.#send(frame(kinds.data, last, stream, `\0${u32(message.length)}${message}`));
    return new Promise((resolve, reject) => this.#calls.set(stream, { resolve, reject }));
  }

  #send(bytes: string): void {
    if (this.#unsent === "")
      process.nextTick(() => {
        this.#socket.write(this.#unsent, "latin1");
        this.#unsent = "";
      });
    this.#unsent += bytes;
  }

  #receive(chunk: Buffer): void {
    let rest = Buffer.concat([this.#unread, chunk]);
    while (rest.length >= frameHeadBytes) {
      const end = frameHeadBytes + rest.readUIntBE(0, 3);
      if (rest.length < end) break;
      const kind = rest.readUInt8(3);
      const isLast = (rest.readUInt8(4) & last) !== 0;
      const stream = rest.readUInt32BE(5);
      const body = rest.subarray(frameHeadBytes, end);
      rest = rest.subarray(end);
      if (kind === kinds.settings && !isLast) this.#send(frame(kind, last, 0, ""));
      if (kind === kinds.ping && !isLast) this.#send(frame(kind, last, 0, body.toString("latin1")));
      const call = this.#calls.get(stream);
      if (call === undefined) continue;
      if (kind === kinds.data) call.body = body;
      if (!isLast && kind !== kinds.reset) continue;
      this.#calls.delete(stream);
      // A call that fails has trailers and no message.
      if (call.body === undefined) call.reject(new Error("etcd refused a request"));
      else call.resolve(call.body);
    }
    this.#unread = rest;
  }
}

function frame(kind: number, flags: number, stream: number, body: string): string {
  return u32(body.length * 256 + kind) + String.fromCharCode(flags) + u32(stream) + body;
}

function u32(value: number): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

/** Prefixes the length to a text of fewer than 127 bytes. */
function sized(text: string): string {
  return String.fromCharCode(text.length) + text;
}

/** A protobuf field of fewer than 16,384 bytes. */
function field(number: number, text: string): string {
  const { length } = text;
  const size = length < 128 ? [length] : [128 | (length & 127), length >> 7];
  return String.fromCharCode((number << 3) | 2, ...size) + text;
}
