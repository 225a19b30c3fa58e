/** Folders of this checkout. A file that imports them declares the files that it reads. */
import { join } from "node:path";

// @inputs none

export const repository = join(import.meta.dirname, "..", "..");

/** For screenshots, histories and charts. Git ignores it. */
export const artifacts = join(repository, "test-artifacts");
