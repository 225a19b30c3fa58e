/**
 * Exits with a one-line message if Node is older than Truba requires. Every script imports this
 * first, so it must parse and run on old versions: use no new syntax here.
 */
const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);

if (major < 20 || (major === 20 && minor < 19)) {
  console.error(
    "Truba needs Node.js 20.19 or newer; this is " +
      process.versions.node +
      " (" +
      process.execPath +
      ").",
  );
  process.exit(1);
}
