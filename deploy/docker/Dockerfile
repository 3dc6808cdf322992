# An image with only the static program:
#
#   make build
#   docker build --file deploy/docker/Dockerfile --tag dynamo bin
#
# make release reads this file too, and builds the same image without Docker.
#
# Run it with --stop-timeout 120. Docker kills a container after 10 s by default, and a Dockerfile cannot change that.
#
# The image has no certificates of public authorities. Mount a file with yours, and set DYNAMO_TLS_CA.
FROM scratch
COPY dynamo /dynamo
USER 65532:65532
WORKDIR /data
# Unlike DYNAMO_DATA, this yields to a settings file.
ENV DYNAMO_DEFAULT_DATA=/data
# There is no /tmp, and the volume is writable even if the root file system is read-only.
ENV TMPDIR=/data
VOLUME /data
EXPOSE 7171
# The check needs no password. It finds the node like other commands do: with DYNAMO_ADDR and DYNAMO_TLS_*.
HEALTHCHECK --interval=10s --timeout=5s --start-period=1m CMD ["/dynamo", "status", "--live"]
ENTRYPOINT ["/dynamo"]
