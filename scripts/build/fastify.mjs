/**
 * The entry point of dist/fastify.cjs. scripts/build/bundle.mjs explains why Fastify is bundled.
 */
export { fastify } from "fastify";
