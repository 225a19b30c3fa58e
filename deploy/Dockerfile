# From the root of the repository: docker build -f deploy/Dockerfile -t truba .
FROM node:26-trixie-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . ./
RUN npm run build \
    && npm pack --ignore-scripts --silent \
    && npm install --global --prefix /opt/truba --ignore-scripts --no-audit ./truba-*.tgz \
        "pg@$(node -p 'require("./package.json").devDependencies.pg')"

FROM node:26-trixie-slim
COPY --from=build /opt/truba /usr/local
# On a local disk, a killed container's successor starts at once, with or without flock. On other
# volumes it may wait 20 s without flock.
RUN command -v flock && truba --version
RUN install -d -o 1000 -g 1000 /var/lib/truba
# The user "node" of the base image, by number, so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
WORKDIR /var/lib/truba
VOLUME /var/lib/truba
# The data is in a subfolder of the volume, so that it can be moved aside.
ENV TRUBA_DATA=/var/lib/truba/data \
    TRUBA_LISTEN=0.0.0.0:8765 \
    TRUBA_HTTP=0.0.0.0:8080
EXPOSE 8765 8080
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m \
    CMD ["node", "-e", "fetch('http://127.0.0.1:8080/health/ready').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["truba"]
CMD ["serve"]
