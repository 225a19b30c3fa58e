/**
 * Exits with a one-line message if Node is older than Truba requires. Every script imports this
 * first, so it must parse and run on old versions: use no new syntax here.
 */
if (parseInt(process.versions.node, 10) < 26) {
  console.error(
    "Truba needs Node.js 26 or newer; this is " +
      process.versions.node +
      " (" +
      process.execPath +
      ").",
  );
  process.exit(1);
}
