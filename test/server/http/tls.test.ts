import assert from "node:assert/strict";
import { once } from "node:events";
import { type RequestOptions, request } from "node:https";
import { text } from "node:stream/consumers";
import { after, before, suite, test } from "node:test";
import type { Address } from "../../../src/base/network/network.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { HttpWorld } from "./http-world.ts";

async function get(address: Address, options: RequestOptions) {
  const asked = request({ ...address, path: "/health/live", agent: false, ...options });
  asked.on("error", () => {});
  const [response] = await once(asked.end(), "response");
  return { status: response.statusCode, body: await text(response) };
}

suite("HTTP over TLS", { skip: noOpenssl }, () => {
  let certificates: Certificates;
  let world: HttpWorld;
  let address: Address;
  before(async () => {
    certificates = new Certificates();
    const { certificate, key } = certificates.server;
    const clientAuthorities = certificates.authority.certificate;
    world = await HttpWorld.start({ tls: { certificate, key, clientAuthorities } });
    address = await world.listen();
  });
  after(async () => {
    await world.stop();
    certificates[Symbol.dispose]();
  });

  test("HTTPS serves a client whose certificate is signed by the trusted authority", async () => {
    const { authority, client } = certificates;
    const trusted = { ca: authority.certificate, cert: client.certificate, key: client.key };
    const { status, body } = await get(address, trusted);
    assert.deepEqual([status, body], [200, '{"status":"live"}']);
    const own = {
      ...trusted,
      path: "/v1/queues",
      headers: { origin: `https://127.0.0.1:${address.port}` },
    };
    assert.equal((await get(address, own)).status, 200);
    const plain = { ...own, headers: { origin: `http://127.0.0.1:${address.port}` } };
    assert.equal(
      (await get(address, plain)).status,
      403,
      "a page loaded over plain HTTP is a different origin",
    );
  });

  test("HTTPS rejects a client with no certificate or an untrusted one", async () => {
    const { authority, strangeClient } = certificates;
    await assert.rejects(get(address, { ca: authority.certificate }));
    const strange = {
      ca: authority.certificate,
      cert: strangeClient.certificate,
      key: strangeClient.key,
    };
    await assert.rejects(get(address, strange));
  });

  test("the HTTPS port does not respond to plain HTTP", async () => {
    await assert.rejects(fetch(`http://127.0.0.1:${address.port}/health/live`));
  });
});
