/** The entry point of dist/fastify.js. scripts/bundle.mjs explains why Fastify is bundled. */
export { fastify } from "fastify";
