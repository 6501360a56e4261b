# Debian 12 with Node.js, as in the workflows, and the .NET SDK. build.sh fetches all else when a command needs it.
ARG BASE=node:26-bookworm
ARG MICROMAMBA=mambaorg/micromamba:2

FROM $MICROMAMBA AS micromamba

FROM $BASE
# The lists of packages stay, because build.sh reads the address of Debian's mirror from them.
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      ca-certificates curl gcc git jq libc6-dev libicu72 openssl strace systemd \
 && apt-get clean
COPY --from=micromamba /bin/micromamba /usr/local/bin/
# Debian has no package of .NET. Programs look for .NET in /usr/share/dotnet.
RUN curl -fsSL -o /tmp/dotnet-install.sh https://dot.net/v1/dotnet-install.sh \
 && bash /tmp/dotnet-install.sh --channel 11.0 --install-dir /usr/share/dotnet \
 && rm /tmp/dotnet-install.sh \
 && ln -s /usr/share/dotnet/dotnet /usr/local/bin/dotnet
# A mounted checkout belongs to another user. Without git, the version would not count the commits.
RUN git config --system --add safe.directory '*'
