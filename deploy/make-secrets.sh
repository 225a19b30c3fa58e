#!/bin/sh
# Makes a new folder with the secret of the nodes, three tokens, and a truba.yaml of their hashes.
set -eu
folder=${1:?usage: make-secrets.sh FOLDER}

# It fails if the folder exists. Only its owner can enter it. The files must stay readable for
# others, because a container mounts them one by one and runs as another user.
mkdir -m 700 "$folder"
cd "$folder"
umask 022
openssl rand -hex 32 >peer-token
echo "tokens:" >truba.yaml
for pair in admin:admin app:write metrics:read; do
  name=${pair%:*}
  secret=truba_$(openssl rand -hex 32)
  hash=$(printf %s "$secret" | openssl dgst -sha256 -r)
  echo "$secret" >"$name-token"
  printf '  - name: %s\n    role: %s\n    sha256: "%s"\n' "$name" "${pair#*:}" "${hash%% *}" >>truba.yaml
done
