# Makes an image from the release archive for the image's platform:
#
#   dotnet tool restore && dotnet cake --target=Release    # on Linux, with a glibc no newer than Debian 12's
#   docker build -t paxosstore -f config/Dockerfile artifacts/release
#   docker run -p 127.0.0.1:2379:2379 -v paxosstore:/var/lib/paxosstore paxosstore

FROM debian:13-slim AS unpacked
COPY paxosstore-*-linux-*.tar.gz /archives/
RUN mkdir /opt/paxosstore \
    && runtime=linux-$(dpkg --print-architecture | sed s/amd64/x64/) \
    && tar -xzf /archives/paxosstore-*-"$runtime".tar.gz --strip-components=1 -C /opt/paxosstore

FROM debian:13-slim
# The programs load OpenSSL, whose version 3.5 makes a handshake a quarter cheaper than 3.0. Health checks use curl,
# and the Helm chart also uses bash and openssl.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl libssl3t64 openssl \
    && rm -rf /var/lib/apt/lists/*
RUN useradd --uid 10001 --user-group --home-dir /var/lib/paxosstore --shell /usr/sbin/nologin paxosstore \
    && install -d -o paxosstore -g paxosstore -m 700 /var/lib/paxosstore /var/backups/paxosstore \
    && ln -s /opt/paxosstore/paxosstore /opt/paxosstore/paxosctl /usr/local/bin/
COPY --from=unpacked /opt/paxosstore /opt/paxosstore

# .NET looks for certificates in the home directory, also when the container runs as another user.
ENV HOME=/var/lib/paxosstore

# Flags override these variables.
ENV PAXOSSTORE_DATA_DIR=/var/lib/paxosstore/data
ENV PAXOSSTORE_LISTEN_CLIENT_URLS=http://0.0.0.0:2379

# Kubernetes can check runAsNonRoot only for a numeric user.
USER 10001:10001
WORKDIR /var/lib/paxosstore
VOLUME /var/lib/paxosstore
EXPOSE 2379 2380
ENTRYPOINT ["paxosstore"]
