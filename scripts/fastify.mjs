/** The entry point of dist/fastify.cjs. scripts/bundle.mjs explains why Fastify is bundled. */
export { fastify } from "fastify";
