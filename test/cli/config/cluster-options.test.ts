/** The HTTP address that a node advertises to the other members. */
import assert from "node:assert/strict";
import { after, suite, test } from "node:test";
import { silentLogger } from "../../../src/base/logger.ts";
import { advertisedHttp } from "../../../src/cli/config/cluster-options.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";

suite("the advertised HTTP address", { skip: noOpenssl }, () => {
  const certificates = new Certificates();
  after(() => certificates[Symbol.dispose]());

  /** For a node that advertises n1.example. `names` are those of its certificate. */
  function hostOf(given: { names?: string; client?: string; http?: string; bound?: string }) {
    const { names, client = "10.0.0.5", bound = "10.0.0.5", http = bound } = given;
    const own = {
      address: { host: "n1.example", port: 8765 },
      client: { host: client, port: 8765 },
      http: { host: bound, port: 8080 },
      configuredHttp: { host: http, port: 0 },
      certificate: names && certificates.naming(names).certificate,
    };
    const advertised = advertisedHttp(own, silentLogger);
    assert.equal(advertised?.port ?? 8080, 8080);
    return advertised?.host;
  }

  test("is the configured or the advertised host, if the certificate names only that", () => {
    assert.equal(
      hostOf({ names: "DNS:*.nodes.example", http: "web.nodes.example" }),
      "web.nodes.example",
    );
    assert.equal(hostOf({ names: "DNS:n1.example" }), "n1.example");
    assert.equal(hostOf({ names: "DNS:n1.example", client: "0.0.0.0" }), "n1.example");
  });

  test("is the bound address without TLS, or if the certificate names it", () => {
    assert.equal(hostOf({ http: "web.example" }), "10.0.0.5");
    assert.equal(hostOf({ names: "DNS:n1.example,IP:10.0.0.5", http: "n1.example" }), "10.0.0.5");
  });

  test("is not the advertised host if the ports are bound to different interfaces", () => {
    assert.equal(hostOf({ names: "DNS:n1.example", bound: "10.1.0.5" }), "10.1.0.5");
    assert.equal(hostOf({ names: "DNS:n1.example", client: "::", bound: "127.0.0.1" }), undefined);
  });
});
