#!/bin/sh
# A double of HashiCorp's release site: serves this image's Nomad and Consul as archives, with their checksums.
set -eu
# Also act as the machines' upstream DNS resolver, which returns NXDOMAIN for every name.
dnsmasq --no-resolv --address=/#/
for program in nomad consul; do
  version=$("$program" version | sed -n '1s/.* v//p')
  archive=${program}_${version}_linux_$(dpkg --print-architecture).zip
  mkdir -p "/srv/releases/$program/$version"
  cd "/srv/releases/$program/$version"
  python3 -c 'import sys, zipfile
with zipfile.ZipFile(sys.argv[1], "w") as archive: archive.write("/usr/bin/" + sys.argv[2], sys.argv[2])' "$archive" "$program"
  sha256sum "$archive" >"${program}_${version}_SHA256SUMS"
done
exec python3 -m http.server --directory /srv/releases 80
