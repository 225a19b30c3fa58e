/**
 * The platforms, as shell commands. These variables are set for them:
 *
 *     $APP      the project, in which the package is installed
 *     $SITE     a folder in it for this platform; `setUp` runs there
 *     $VOLUME   the working directory of the programs, in $SITE
 *     $NODE     the Node.js of this machine
 */

export interface Platform {
  /** The programs that it needs, each with the command that installs it. */
  readonly tools: Readonly<Record<string, string>>;
  readonly setUp: string;
  /** Replaces the shell with Node.js. The arguments are appended. */
  readonly node: string;
  /** The expected `process.platform` and `process.arch`. Default: `linux x64`. */
  readonly system?: string;
  /** The name of $VOLUME. Default: `volume`. */
  readonly volume?: string;
  /** Whether the mount lets every user read every file. */
  readonly isPublic?: boolean;
  /** Whether the tour ends by filling $VOLUME, which must be a disk of its own. */
  readonly fillsDisk?: boolean;
}

/** The user who runs the programs on Linux. */
export const ownerId = 1_000;

export function asUser(id: number): string {
  return `setpriv --reuid ${id} --regid ${id} --clear-groups`;
}

export function apt(packages: string): string {
  return `apt-get install --no-install-recommends ${packages}`;
}

/** Unpacks Node.js 26 for another system into $SITE/node, from the packages behind `npx node`. */
function fetchNode(system: string): string {
  return `mkdir node
    tarball=$(npm pack --loglevel error node-${system}@26)
    tar -xzf "$tarball" -C node --strip-components 1`;
}

const wineVariables = `export WINEPREFIX="$SITE/wine" WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml=`;

/**
 * Node.js 26 does not start under Wine 8, which Debian 12 has. So Wine comes from Debian 13, whose
 * /usr replaces the machine's for one command. It crashes with TMPDIR, and uses /run/user without.
 */
const withWine = `env -u TMPDIR unshare --mount sh -ec 'mount --bind "$SITE/root/usr" /usr; exec "$@"' -`;
const wine = `${withWine} /usr/lib/wine/wine64`;

const windows: Platform = {
  tools: { mmdebstrap: apt("mmdebstrap") },
  system: "win32 x64",
  volume: "My Données",
  setUp: `
    ${fetchNode("win-x64")}
    mmdebstrap --variant=essential --include=wine64 trixie root
    mount -t tmpfs none /run/user
    mkdir /run/user/0
    ${wineVariables}
    mkdir wine
    { ${withWine} /usr/lib/wine/wineserver64 -p && ${wine} winecfg -v win10; } >wine.log 2>&1 || { cat wine.log; exit 1; }`,
  // Under Wine, Node.js cannot use a pipe of Linux as its output.
  node: `
    ${wineVariables}
    output=$(mktemp)
    tail -n +1 -f -s 0.1 --pid $$ "$output" &
    exec </dev/null >>"$output" 2>&1 ${wine} "$SITE/node/bin/node.exe"`,
};

const arm: Platform = {
  tools: { "qemu-aarch64": apt("qemu-user"), mmdebstrap: apt("mmdebstrap") },
  system: "linux arm64",
  setUp: `
    ${fetchNode("linux-arm64")}
    mmdebstrap --variant=extract --arch=arm64 --include=libstdc++6,libatomic1 trixie root
    test -e root/lib || ln -s usr/lib root/lib`,
  node: `exec ${asUser(ownerId)} qemu-aarch64 -cpu cortex-a72 -L "$SITE/root" "$SITE/node/bin/node"`,
};

/** Only $VOLUME is writable. Each process has its own network, and is process 1. */
const distroless: Platform = {
  tools: { ip: apt("iproute2") },
  setUp: `
    mkdir -p "root$APP" root/proc root/dev
    touch root/dev/null
    cp --parents --dereference "$NODE" $(ldd "$NODE" | grep -o '/[^ ]*') root
    mount --bind -o ro root root
    mount --bind -o ro "$APP" "root$APP"
    mount --bind "$VOLUME" "root$VOLUME"
    mount --bind /dev/null root/dev/null
    mount -t proc proc root/proc`,
  node: `exec env -i PATH="$PATH" unshare --net sh -ec 'ip link set lo up; exec "$@"' - \
    unshare --pid --fork --mount-proc --root "$SITE/root" --wd "$VOLUME" -S ${ownerId} -G ${ownerId} "$NODE"`,
};

function mounted(tools: Platform["tools"], setUp: string): Platform {
  return { tools, setUp, node: `exec ${asUser(ownerId)} "$NODE"` };
}

function formatted(type: string, packages: string): Platform {
  const setUp = `
    truncate -s 2G disk
    mkfs.${type} -q disk
    mount -o loop disk "$VOLUME"
    chown ${ownerId} "$VOLUME"`;
  return { ...mounted({ [`mkfs.${type}`]: apt(packages) }, setUp), fillsDisk: true };
}

function bound(flags: string): Platform {
  const setUp = `install -d -o ${ownerId} source; bindfs ${flags} source "$VOLUME"`;
  return mounted({ bindfs: apt("bindfs fuse3") }, setUp);
}

/** It has no sockets, links or holes. A loop device that is detached stays until it is unused. */
const exfat = mounted(
  { "mkfs.exfat": apt("exfatprogs"), "mount.exfat-fuse": apt("exfat-fuse fuse3") },
  `truncate -s 2G disk
  mkfs.exfat disk
  device=$(losetup --find --show disk)
  trap 'losetup --detach "$device"' EXIT
  mount.exfat-fuse -o uid=${ownerId},gid=${ownerId},umask=077 "$device" "$VOLUME"`,
);

export const platforms: Readonly<Record<string, Platform>> = {
  windows,
  arm,
  distroless,
  // The address of a socket has at most 108 bytes.
  "distroless-long-path": { ...distroless, volume: "volume".repeat(25) },
  xfs: formatted("xfs", "xfsprogs"),
  "xfs-no-flock": {
    ...formatted("xfs", "xfsprogs"),
    node: `exec ${asUser(ownerId)} env PATH=/nowhere "$NODE"`,
  },
  btrfs: formatted("btrfs", "btrfs-progs"),
  exfat,
  "no-chmod": bound("--chmod-deny"),
  "one-owner": { ...bound("--force-user=root --perms=a+rwX"), isPublic: true },
  "no-size": mounted({}, `mount -t tmpfs -o size=0 none "$VOLUME"`),
};
