/** The version in package.json, which a bundled program cannot read. A test keeps the two equal. */
export const version = "0.9.0";
