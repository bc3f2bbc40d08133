# Pileus for objects and volumes, for x86-64 and arm64: docker build -t pileus .
# docs/operator/container.md describes the image.
FROM docker.io/library/node:26-trixie-slim AS package
RUN apt-get update && apt-get install -y --no-install-recommends binutils
COPY . /source
RUN /source/tools/debian/build.sh /package

FROM docker.io/library/debian:trixie-slim
RUN --mount=from=package,source=/package,target=/package \
    apt-get update && \
    apt-get install -y --no-install-recommends /package/pileus_*.deb ca-certificates curl libisal2 minio-client tini \
      e2fsprogs libnbd-bin xfsprogs && \
    rm -rf /var/lib/apt/lists/* && \
    /usr/lib/pileus/tools/container/prepare.sh

# Started as root, Pileus takes its data folder and continues as PILEUS_USER. Any other user ID
# that can write to the folder works too.
ENV PILEUS_USER=10001 PILEUS_DATA=/var/lib/pileus PILEUS_ONLY=storage MC_CONFIG_DIR=/tmp/.mc
VOLUME /var/lib/pileus /data
EXPOSE 8080-8083 8088 8089 9000 9001
HEALTHCHECK --interval=10s --timeout=15s --start-period=60s CMD ["pileus-health"]
ENTRYPOINT ["/usr/bin/tini", "--", "/usr/bin/docker-entrypoint.sh"]
CMD ["up", "--foreground", "--host", "0.0.0.0"]
