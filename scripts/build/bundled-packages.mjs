/**
 * `npm ls` and `npm audit` do not see packages that are bundled into dist/. So the build lists them
 * in a CycloneDX SBOM, and collects their licences.
 */
import fs from "node:fs";
import path from "node:path";

/** @typedef {{ name: string, version: string, license: string, text: string }} Package */

/**
 * Writes dist/sbom.cdx.json and dist/licences.md.
 * @param {string} root
 * @param {readonly string[]} inputs The bundled files, as esbuild's metafile names them.
 */
export function listBundledPackages(root, inputs) {
  const folders = inputs.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
  const found = [...new Set(folders)].map((folder) => readPackage(path.join(root, folder)));
  const packages = [...new Map(found.map((one) => [purlOf(one), one])).values()].sort((a, b) =>
    purlOf(a) < purlOf(b) ? -1 : 1,
  );
  const sbom = {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: componentOf(readPackage(root)) },
    components: packages.map(componentOf),
  };
  const licences = packages.map(
    ({ name, version, license, text }) => `## ${name} ${version} (${license})\n\n${text}\n`,
  );
  const dist = path.join(root, "dist");
  fs.writeFileSync(path.join(dist, "sbom.cdx.json"), `${JSON.stringify(sbom, undefined, 2)}\n`);
  fs.writeFileSync(path.join(dist, "licences.md"), `# Bundled packages\n\n${licences.join("\n")}`);
}

/**
 * @param {string} folder
 * @returns {Package}
 */
function readPackage(folder) {
  const manifest = fs.readFileSync(path.join(folder, "package.json"), "utf8");
  const { name, version, license, author } = JSON.parse(manifest);
  const file = fs.readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
  const text =
    file === undefined
      ? `By ${author?.name ?? author}. Its licence: https://spdx.org/licenses/${license}.html`
      : fs.readFileSync(path.join(folder, file), "utf8").trim();
  return { name, version, license, text };
}

/** @param {Package} one */
function componentOf(one) {
  const { name, version, license } = one;
  return { type: "library", name, version, purl: purlOf(one), licenses: [{ expression: license }] };
}

/** @param {Package} one */
function purlOf({ name, version }) {
  return `pkg:npm/${name.replace("@", "%40")}@${version}`;
}
