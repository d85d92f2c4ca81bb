#!/bin/sh
# Stops the service on removal, but not on an upgrade (dpkg says "upgrade",
# rpm says 1). The hosts block stays; muster-peer cleanup removes it. kOps's
# protokube gets its place back; if that fails, it has it from its next start on.
set -e
case "$1" in
remove | 0)
  if [ -d /run/systemd/system ]; then
    if [ -e /etc/systemd/system/protokube.service.d/muster.conf ]; then /usr/bin/muster-peer release --yes || true; fi
    systemctl disable --now muster-peer.service muster-protokube.service
  fi
  rm -f /var/lib/muster/protokube-released # a new installation may take over again
  ;;
esac
