# Builds in the golang image and ships one static binary. Any builder will do,
# with BuildKit or without. The tag names the newest patch of Go 1.27, because a
# cached golang:1.27 may be older than go.mod allows and does not fetch another toolchain.
FROM golang:1.27.5 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# The builder has no .git, so pass the version: --build-arg VERSION="$(git describe --tags --always --dirty)"
ARG VERSION
ARG DATE
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.release=$VERSION -X main.releaseDate=$DATE" -o out/lp2pnode ./cmd/lp2pnode && mkdir out/data

FROM scratch
COPY --from=build /src/out/lp2pnode /lp2pnode
COPY --from=build --chown=65532:65532 /src/out/data /data
USER 65532:65532
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/
ENV LP2P_DATA_DIR=/data
ENV container=docker
VOLUME /data
EXPOSE 9470 9470/udp 9471
HEALTHCHECK --interval=5s --timeout=4s --start-period=15s --retries=3 CMD ["/lp2pnode", "status"]
ENTRYPOINT ["/lp2pnode"]
